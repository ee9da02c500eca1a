#include "bus/gossip/bootstrap_guard.h"

#include "absl/strings/str_cat.h"
#include "bus/state/announced.h"
#include "bus/state/node.h"

namespace skein::bus {
namespace {
constexpr int64_t kBootstrapGuardMs = 60 * 60'000;
constexpr int64_t kAddressWarningMs = 10 * 60'000;
constexpr char kWipedNodeRunbook[] = "ops/runbooks/wiped-bootstrap-node.md";
}  // namespace

void BootstrapGuard::Load(const proto::NodeState& state) {
  until_unix_ms_ = state.bootstrap_guard_until_unix_ms();
  if (const auto caller = NodeId::FromBytes(state.bootstrap_caller())) {
    conflict_.Edit() = BootstrapConflict{caller->Hex(), state.bootstrap_caller_address()};
  }
}

void BootstrapGuard::Save(proto::NodeState* state) const {
  state->set_bootstrap_guard_until_unix_ms(*until_unix_ms_);
  if (!conflict().has_value()) return;
  state->set_bootstrap_caller(NodeId::FromHex(conflict()->caller_id)->Bytes());
  state->set_bootstrap_caller_address(conflict()->caller_address);
}

void BootstrapGuard::Tend() {
  if (*until_unix_ms_ == kUnset) until_unix_ms_ = clock_.unix_ms() + kBootstrapGuardMs;
  if (*until_unix_ms_ != 0 && (table_->size() > 1 || clock_.unix_ms() >= *until_unix_ms_)) {
    until_unix_ms_ = 0;
  }
  if (!conflict().has_value() || clock_.now() < next_warning_ms_) return;
  next_warning_ms_ = clock_.now() + kAddressWarningMs;
  out_->Note(EventKind::kState, absl::StrCat("not serving: ", Reason()));
}

void BootstrapGuard::OnHello(const proto::Hello& hello, const std::string& remote_ip) {
  const auto expected = NodeId::FromBytes(hello.expected_id());
  if (conflict().has_value() || own_->cluster().empty() || !expected || *expected == table_->self()->id()) return;
  if (*until_unix_ms_ == 0 && clock_.now() < next_warning_ms_) return;
  const absl::StatusOr<Record> caller = ReadRecord(hello.record());
  if (!caller.ok() || caller->cluster.empty() || caller->cluster == own_->cluster()) return;
  const std::string address = absl::StrCat(caller->ip.empty() && PlausibleIp(remote_ip, false) ? remote_ip : caller->ip,
                                           ":", caller->port != 0 ? caller->port : caller->tls_port);
  if (*until_unix_ms_ != 0) {
    conflict_.Edit() = BootstrapConflict{caller->id.Hex(), address};
    return;
  }
  next_warning_ms_ = clock_.now() + kAddressWarningMs;
  out_->Note(EventKind::kAddress,
             absl::StrCat("node ", address, " of another cluster expects node ", expected->Hex(),
                          " at this address, so its clients may reach this node; see ", kWipedNodeRunbook));
}

bool BootstrapGuard::Dismiss(const std::string& id) {
  if (!conflict().has_value() || conflict()->caller_id != id) return false;
  Clear();
  return true;
}

void BootstrapGuard::Clear() {
  until_unix_ms_ = 0;
  if (conflict().has_value()) conflict_.Edit().reset();
}

std::string BootstrapGuard::Reason() const {
  return absl::StrCat("cluster-bootstrap has created a new cluster at the address of a member of another one (node ",
                      conflict()->caller_address,
                      " has called it), so this node may have lost its data directory; see ", kWipedNodeRunbook);
}

}  // namespace skein::bus

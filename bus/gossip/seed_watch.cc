#include "bus/gossip/seed_watch.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/gossip/links.h"
#include "bus/state/announced.h"

namespace skein::bus {
namespace {
constexpr int64_t kSeedCheckMs = 5000;
constexpr int64_t kSightingMs = 30000;  // outlasts several failed checks, so that an alert does not flap
}  // namespace

void SeedWatch::Tend() {
  if (sighting_.has_value() && (now() >= sighting_->until_ms || !IsForeign(sighting_->node, sighting_->cluster))) {
    sighting_.reset();
    sighted_address_ = "";
  }
  // The driver answers every lookup. Waiting for it keeps a slow resolver from building up a queue.
  if (lookup_ != 0 || (next_ms_.has_value() && now() < *next_ms_)) return;
  CloseLink();
  if (options_.seeds.empty() || !own_.started() || !InClusterWithSlots()) return next_ms_.reset();
  if (next_ms_.has_value()) StartCheck();
  next_ms_ = now() + kSeedCheckMs;
}

bool SeedWatch::IsForeign(const NodeId& node, const ClusterId& cluster) const {
  if (!InClusterWithSlots() || cluster.empty() || cluster == own_.cluster()) return false;
  // The members of one cluster can briefly have two cluster IDs (identity.cc).
  const Node* const member = table_.Find(node);
  return member == nullptr || (!member->self && member->out.state != OutLink::kBound);
}

void SeedWatch::StartCheck() {
  if (!std::exchange(found_, false) || std::ranges::count(options_.seeds, seed_) == 0) {
    seed_ = options_.seeds[next_seed_++ % options_.seeds.size()];
    ip_.clear();
  }
  if (SeedSearch::IsNumeric(seed_.host)) return DialOneOf({seed_.host});
  lookup_ = next_lookup_++;
  out_.Add(ResolveEffect{lookup_, seed_.host});
}

bool SeedWatch::OnResolved(const ResolvedEvent& event) {
  if (lookup_ == 0 || event.id != lookup_) return false;
  lookup_ = 0;
  next_ms_ = now() + kSeedCheckMs;
  if (!event.ips.empty()) DialOneOf(event.ips);
  return true;
}

void SeedWatch::DialOneOf(const std::vector<std::string>& ips) {
  if (std::ranges::count(ips, ip_) == 0) ip_ = ips[random_.Below(ips.size())];
  if (!seeds_.Unknown(ip_, seed_.bus_port) || aliases_.Has(absl::StrCat(ip_, ":", seed_.bus_port), now())) return;
  link_ = links_.NewLinkId();
  out_.Add(DialEffect{link_, ip_, seed_.bus_port});
}

bool SeedWatch::OnLinkUp(LinkId link) {
  if (link_ == 0 || link != link_) return false;
  if (!own_.started() || !InClusterWithSlots()) {
    CloseLink();
    return true;
  }
  auto message = std::make_shared<proto::BusMessage>();
  proto::Hello* const hello = message->mutable_hello();
  // Every release answers an unknown ID without side effects. Given the real ID, a member that is reached at a second
  // address would replace its link from this node.
  hello->set_id(NodeId::Make(&random_).Bytes());
  hello->set_checks_seed(true);
  hello->set_record(self()->record().bytes);
  Send(link, std::move(message));
  return true;
}

bool SeedWatch::OnWelcome(LinkId link, const proto::Welcome& welcome) {
  if (link_ == 0 || link != link_) return false;
  CloseLink();
  const absl::StatusOr<Record> record = ReadRecord(welcome.record());
  if (!record.ok() || welcome.fresh()) return true;
  found_ = IsForeign(record->id, record->cluster);
  if (found_) {
    Report(*record, ip_);
  } else if (record->cluster == own_.cluster()) {
    // All members may call this address. The pause keeps the load on it independent of their number.
    aliases_.Add(absl::StrCat(ip_, ":", seed_.bus_port), now() + kSeedCheckMs * static_cast<int64_t>(table_.size()));
  }
  return true;
}

void SeedWatch::OnLinkDown(LinkId link) {
  if (link == link_) link_ = 0;
}

void SeedWatch::CloseLink() { links_.Close(std::exchange(link_, 0), "seed checked"); }

void SeedWatch::OnHello(const proto::Hello& hello, const std::string& remote_ip) {
  if (!hello.checks_seed() || !PlausibleIp(remote_ip, false)) return;
  const absl::StatusOr<Record> record = ReadRecord(hello.record());
  if (record.ok() && IsForeign(record->id, record->cluster)) Report(*record, remote_ip);
}

void SeedWatch::Report(const Record& record, const std::string& link_ip) {
  std::string address =
      absl::StrCat(record.ip_fixed ? record.ip : link_ip, ":", record.port != 0 ? record.port : record.tls_port);
  if (!sighting_.has_value()) {
    Note(EventKind::kAddress, absl::StrCat("cluster-seeds connects this cluster with a second one, which includes ",
                                           address, "; see ops/runbooks/second-cluster.md"));
  }
  sighting_ = Sighting{record.id, record.cluster, now() + kSightingMs};
  sighted_address_ = std::move(address);
}

}  // namespace skein::bus

#include "tests/sim/quorum_clients.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::sim {

void QuorumClients::Mark() {
  written_.reset();
  mark_ms_ = world_.now();
}

bool QuorumClients::Serves(int n, int part, bool write) const {
  const bus::Topology* const t = world_.applied(n).get();
  if (t == nullptr || !t->Owns(FirstSlot(part)) || !world_.Runs(n) || plane_.following(n) || world_.Holds(n))
    return false;
  if ((jobs_.Frozen(n) | jobs_.Given(n))[part] || world_.ailments(n).port_closed) return false;
  if (plane_.governs(n) && plane_.deposed(n)) return plant_ == QuorumPlant::kServesUnelected;
  // A read that needs no lease is not covered by the promise.
  return t->ok && ((!write && plane_.governs(n)) || world_.clock(n) < world_.writable_until(n));
}

void QuorumClients::Send(int part, bool write) {
  for (int n = 0; n < world_.size(); ++n) {
    if (Serves(n, part, write)) SendTo(n, part, write);
  }
}

void QuorumClients::SendTo(int n, int part, bool write) {
  const uint64_t term = plane_.governs(n) ? world_.applied(n)->quorum.term : 0;
  Value value = plane_.Read(n, part);
  if (write) plane_.Write(n, part, value = oracle_.Append(value));
  const size_t lsn = !write && plant_ == QuorumPlant::kReadsUncommitted ? 0 : plane_.Needed(n, part);
  const uint64_t probe = write || plant_ == QuorumPlant::kNoProbe || plane_.CheckLease(n) ? 0 : plane_.RequestProbe(n);
  waiting_.push_back(
      {n, world_.life(n), plane_.depositions(n), oracle_.Begin(part, term), write, value, lsn, probe, world_.now()});
}

bool QuorumClients::Finish(const Command& command) {
  const int n = command.node, part = command.start.part;
  if (world_.life(n) != command.life) return true;
  if (!world_.Runs(n)) return false;
  const bool overdue = world_.now() - command.since_ms > 2 * world_.node_timeout_ms() + 1000;
  if (plane_.depositions(n) != command.depositions || plane_.following(n) || overdue) {
    if (command.start.term == 0) return true;
    if (command.write && plant_ == QuorumPlant::kDeniesDoubt) oracle_.Deny(command.value);
    if (forbids_errors_) world_.Broken(absl::StrCat("without faults, node ", n, " cannot confirm a command"));
    return true;
  }
  if (plane_.Committed(n, ShardOf(part)) < command.lsn || !plane_.Probed(n, command.probe)) return false;
  oracle_.Complete(n, command.start, command.value);
  acknowledged_ += command.write;
  if (command.write && command.since_ms >= mark_ms_) written_.set(part);
  return true;
}

std::string QuorumClients::ErrorAt(int n) const {
  const bus::Topology& t = *world_.applied(n);
  if (!t.ok) return t.why_not_ok;
  const Parts owned = PartsOf(t.me().slots);
  if (owned.none() || world_.Holds(n)) return "";
  if (plane_.governs(n) && plane_.deposed(n)) return "it is not elected";
  if (world_.clock(n) >= world_.writable_until(n)) return "it has no lease";
  return (owned & jobs_.Given(n) & ~jobs_.Frozen(n)).any() ? "a slot is being handed over" : "";
}

void QuorumClients::Step() {
  std::erase_if(waiting_, [this](const Command& command) { return Finish(command); });
  bus::Random& random = world_.random();
  const int part = static_cast<int>(random.Below(kParts));
  const bool write = random.Below(2) == 0;
  for (int n = 0; !idle_ && n < world_.size(); ++n) {
    // Few clients write, so most keys of a primary that cannot commit stay readable.
    const auto blocked = [n](const Command& command) { return command.node == n && command.write; };
    if (Serves(n, part, write) && (!write || std::ranges::count_if(waiting_, blocked) < 4)) SendTo(n, part, write);
  }
  for (int n = 0; forbids_errors_ && n < world_.size(); ++n) {
    if (const std::string error = ErrorAt(n); !error.empty()) {
      world_.Broken(absl::StrCat("without faults, node ", n, " refuses commands: ", error));
    }
  }
}

}  // namespace skein::sim

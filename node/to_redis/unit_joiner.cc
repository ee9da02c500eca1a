#include "node/to_redis/unit_joiner.h"

#include <algorithm>

#include "absl/status/status.h"
#include "storage/log/record_log.h"
#include "storage/log/unit.h"

namespace skein::node {

void UnitJoiner::OnEffect(uint32_t shard) {
  // Smaller parts are only added up when the unit ends.
  constexpr uint64_t kLargePartBytes = uint64_t{64} << 10;
  parts_[shard].open = true;
  uint64_t bytes = record(shard).size();
  if (bytes >= kLargePartBytes) {
    for (const ShardHost* host : held_()) {
      if (host->index != shard) bytes += record(host->index).size();
    }
  }
  queue_->CheckRoom(bytes);
}

void UnitJoiner::OnRecordEnd(const storage::Shard& shard) {
  Part& part = parts_[shard.index()];
  if (!std::exchange(part.open, false)) return;
  const Hosts held = held_();
  if (held.size() > 1) OpenLaterParts(shard, held);
  const auto open = std::ranges::find_if(held, [this](const ShardHost* host) { return parts_[host->index].open; });
  if (open == held.end()) return Push(part, held);
  part.awaited = *open;
}

void UnitJoiner::OpenLaterParts(const storage::Shard& shard, Hosts held) {
  const storage::RecordLog* const log = storage::RecordLog::Of(shard.log());
  if (log == nullptr || !log->follows()) return;
  const storage::UnitParts named = log->dependencies();
  for (const ShardHost* host : held) {
    const auto part = std::ranges::lower_bound(named, host->index, {}, &storage::UnitPart::shard);
    if (part == named.end() || part->shard != host->index || host->log() == nullptr) continue;
    if (part->lsn == host->log()->end()) parts_[host->index].open = true;
  }
}

void UnitJoiner::Push(Part& last, Hosts held) {
  for (const ShardHost* host : held) {
    Part& part = parts_[host->index];
    const ShardHost* const awaited = std::exchange(part.awaited, nullptr);
    if (awaited == nullptr) continue;
    if (std::ranges::find(held, awaited) == held.end()) {
      return queue_->End(absl::AbortedError("this node has applied only part of a transaction"));
    }
    if (&part != &last) last.text.TakeFrom(part.text);
  }
  if (last.text.size() != 0) queue_->Push(last.text);
  last.text.Clear();
}

}  // namespace skein::node

// Decides from admission_table.h whether a command may run. The caller is on the loop's thread, and holds the lock of
// any shard that it passes.
//
// The full path applies the rows of a checkpoint in order. A shortcut is only for commands with keys, and never holds
// or refuses one: it admits the command if no row in its mask is raised, and otherwise leaves it to the full path.
#ifndef SKEIN_NODE_SHARDS_ADMISSION_H_
#define SKEIN_NODE_SHARDS_ADMISSION_H_

#include <bit>

#include "glog/logging.h"
#include "node/shards/admission_table.h"

namespace skein::node::admission {

// Bit i stands for row i. Masks are constants, so the compiler expands each use into the tests of its rows.
using Mask = uint64_t;

consteval Mask RowsWith(uint32_t Reason::*column, uint32_t bits) {
  Mask mask = 0;
  for (size_t i = 0; i < std::size(kReasons); ++i) mask |= Mask{(kReasons[i].*column & bits) != 0} << i;
  return mask;
}

template <Mask kRows>
[[gnu::always_inline]] inline bool AnyRaised(const State& state) {
  if constexpr (kRows != 0) {
    constexpr Reason kRow = kReasons[std::countr_zero(kRows)];
    return kRow.raised(state) || AnyRaised<kRows&(kRows - 1)>(state);
  }
  return false;
}

template <Mask kRows>
[[gnu::always_inline]] inline bool AnyStops(Request& request) {
  if constexpr (kRows != 0) {
    constexpr Reason kRow = kReasons[std::countr_zero(kRows)];
    return kRow.stops(request) || AnyStops<kRows&(kRows - 1)>(request);
  }
  return false;
}

// The shortcut: whether no row with one of these samplings is raised.
template <uint32_t kSamplings>
[[gnu::flatten]] inline bool IsClear(State state) {
  ShardHost* const host = std::exchange(state.host, nullptr);
  if (AnyRaised<RowsWith(&Reason::sampled, kSamplings & (kPerBatch | kPerSlot))>(state)) return false;
  if (host == nullptr) return true;
  state.host = host;
  state.gate = &state.shard().gate;
  return !AnyRaised<RowsWith(&Reason::sampled, kSamplings & (kPerShard | kPerCommand | kPerWrite))>(state) &&
         !AnyRaised<RowsWith(&Reason::sampled, kSamplings & kForMemory)>(state);
}
// The samplings that together admit a read, and those that a write needs in addition.
inline constexpr uint32_t kAnyCommand = kPerBatch | kPerSlot | kPerShard | kPerCommand;
inline constexpr uint32_t kWrite = kPerWrite | kForMemory;

template <Mask kRows>
[[gnu::flatten]] bool Stops(Request& request) {
  constexpr Mask kTwice = RowsWith(&Reason::at, kWithBothGates), kLater = ~Mask{0} << std::bit_width(kTwice);
  if (AnyStops<kRows & ~kLater>(request)) return true;
  if (request.host != nullptr) {
    request.gate = &request.shard().gate;
    if (AnyStops<kRows & kTwice>(request)) return true;
  }
  return AnyStops<kRows & kLater>(request);
}

// The full path. If it refuses the work, it writes the error.
template <Checkpoint kAt>
[[gnu::noinline]] ShardDone Check(Executor& executor, const ShardWork& work, ShardHost* host, ReplyWriter* reply,
                                  std::span<ShardHost* const> hosts = {}) {
  Request request(executor, kAt, work, host, reply);
  request.hosts = hosts;
  if (!Stops<RowsWith(&Reason::at, kAt)>(request) && !request.last_refusal.ok()) {
    if (kAt == kAtStart) ++request.stats().writes_refused;
    reply->Error(TextOf(request.last_refusal));
    request.Refused(RefusalKind::kOther);
  }
  // ASK waits until the key's deletion is committed, or a crash could bring it back over the client's next write.
  // A governed shard also syncs the deletion, because a power loss could do the same.
  if (kAt != kAtStart || request.refusal != RefusalKind::kAsk) return {request.how, request.refusal, LogPoint()};
  LogPoint deletion = executor.PointOf(*host, work.slot, 0, /*write=*/false);
  deletion.synced = deletion.fenced;
  return {request.how, request.refusal, deletion};
}

// For debug builds: whether the full path also admits work that a shortcut has admitted. The rows for memory are left
// out, because they would evict, and because the shortcut has reserved the memory. Another thread may have raised a
// reason for writes since, or raised and withdrawn it, so only a disagreement that lasts counts.
inline bool FullPathAgrees(Executor& executor, const ShardWork& work, ShardHost& host) {
  Buffer error;
  ReplyWriter reply(&error, work.caller.resp);
  for (int attempt = 0; attempt < 3; ++attempt) {
    Request request(executor, kAtStart, work, &host, &reply);
    const bool stops = Stops<RowsWith(&Reason::at, kAtStart) & ~RowsWith(&Reason::sampled, kForMemory)>(request);
    if ((!stops && request.last_refusal.ok()) || (work.may_write() && !IsClear<kPerWrite>(request))) return true;
  }
  return false;
}

}  // namespace skein::node::admission

#endif  // SKEIN_NODE_SHARDS_ADMISSION_H_

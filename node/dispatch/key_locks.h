// Locks the slots of one command, transaction or script, or finds that it needs exclusive locks. Loop thread only.
#ifndef SKEIN_NODE_DISPATCH_KEY_LOCKS_H_
#define SKEIN_NODE_DISPATCH_KEY_LOCKS_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "node/dispatch/prepared.h"
#include "node/shards/executor.h"
#include "node/shards/shard_locks.h"

namespace skein::node {

class KeyLocks {
 public:
  enum class Result : uint8_t {
    kLocked,
    kMustWait,  // EventLoop::NotifyProgress follows.
    kNeedsExclusive,
  };

  KeyLocks(EventLoop* loop, ShardLocks* locks, Executor* executor)
      : loop_(*loop),
        shards_(locks->shards()),
        shared_(locks->shared()),
        executor_(*executor),
        sharded_(Sharded(loop->config())) {}

  // ---- Collecting the keys, which must be in one storage shard
  void Clear() { keys_.clear(); }
  // Without a name, the work may use any key of the slot.
  void Add(uint16_t slot, std::optional<std::string_view> name) {
    if (keys_.size() <= kMostLockedKeys) keys_.push_back({slot, name});
  }
  void Add(const Prepared& p, Args argv) { Add(*p.info, argv, p.slot, p.further_keys); }
  // `slot` is that of the command's first key. `further_keys` may be incomplete.
  void Add(const CommandInfo& info, Args argv, uint16_t slot, std::span<const storage::Key> further_keys = {});

  // Enters the shard, admits a write, and locks the slots. `flags` are the CommandFlag bits by which the work is
  // admitted. With `only_this_shard`, the loop leaves all others, as it must for a script.
  Result Lock(ShardHost& host, uint32_t db, uint32_t flags, size_t request_bytes, bool only_this_shard = false);
  // Only the last step, for a run.
  Result LockSlots(ShardHost& host);
  // Whether a write to the locked keys may have to serve a blocked pop, which a run cannot do.
  bool MayServePop(ShardHost& host) const;

 private:
  // More keys would meet the slots of other loops in nearly every attempt.
  static constexpr size_t kMostLockedKeys = 1024;

  struct Key {
    uint16_t slot;
    std::optional<std::string_view> name;
  };

  bool IsTooLargeWrite(const ShardHost& host, size_t request_bytes) const;

  const EventLoop& loop_;
  const ShardSet& shards_;
  SharedLocks& shared_;
  Executor& executor_;
  const bool sharded_;
  std::vector<Key> keys_;
  std::vector<uint16_t> slots_;
  std::vector<uint32_t> positions_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_KEY_LOCKS_H_

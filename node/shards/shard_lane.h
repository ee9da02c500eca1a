// What one loop keeps for a storage shard whose lock it shares. The loop uses it while it shares the lock, and a loop
// that gets the exclusive lock merges it.
#ifndef SKEIN_NODE_SHARDS_SHARD_LANE_H_
#define SKEIN_NODE_SHARDS_SHARD_LANE_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "glog/logging.h"
#include "node/runtime/message_outbox.h"
#include "storage/shard/lane.h"

namespace skein::node {

class ShardHost;

class alignas(64) ShardLane final : private storage::MutationObserver {
 public:
  // Checks that have passed, and need not be repeated until the loop has left shared mode.
  struct Checked {
    bool run = false, log = false;
  };

  ShardLane(ShardHost* host, storage::Shard* shard, storage::HeldSlots* slots, MessageOutbox* outbox);

  ShardHost& host() const { return host_; }
  storage::Shard& view() { return lane_.view(); }
  Checked& checked() { return checked_; }
  // Call it whenever the loop has begun to share the lock.
  void OnEntered() {
    lane_.Refresh();
    checked_ = {};
    if (DCHECK_IS_ON()) use_ = Use::kEntered;
  }
  // Call it before the loop stops sharing the lock.
  void OnLeft() {
    if (DCHECK_IS_ON()) use_ = Use::kLeft;
  }
  // Only builds with DCHECKs maintain this.
  enum class Use : uint8_t { kMerged, kEntered, kLeft };
  Use use() const { return use_; }
  bool WritesTo(const MessageOutbox& outbox) const { return &outbox == &outbox_; }
  void NoteCommand(int64_t mono_ms) { last_command_ms_ = mono_ms; }

  // Whether the loop holds the lock of the shard's blocked clients, which then see its changes.
  void set_serves_blocked(bool yes) { serves_blocked_ = yes; }

  // ---- The log
  bool has_staged() { return lane_.staged().bytes() != 0; }
  // Moves the staged records to the shard's log. Later reads of `changed_slots` wait until these are committed.
  void Append(std::span<const uint16_t> changed_slots);
  // The end of the last record that this lane has appended.
  storage::Lsn end() const { return end_; }

  // ---- Memory
  // By how much the data has grown since the last merge.
  int64_t growth() { return lane_.keyspace().growth(); }
  // The bytes that have been allocated, freed or logged since the last PublishMemory.
  uint64_t unpublished_bytes();
  // These update ShardHost::MemoryUse: only the size of the data, or transient memory too.
  void PublishGrowth();
  void PublishMemory();

  // ---- With the exclusive lock
  void Merge();
  void Reclaim() { lane_.keyspace().Reclaim(); }

 private:
  void AssertMayChange(const storage::Change& change) const;
  void OnChange(const storage::Change& change) override;
  void OnKeyEvent(uint32_t db, std::string_view key, std::string_view event) override;
  uint64_t turnover() { return logged_and_merged_bytes_ + lane_.keyspace().totals().allocated_bytes; }

  ShardHost& host_;
  MessageOutbox& outbox_;
  Checked checked_;
  bool serves_blocked_ = false;
  Use use_ = Use::kMerged;
  int64_t last_command_ms_ = 0;
  storage::Lsn end_ = 0;
  int64_t published_growth_ = 0;
  uint64_t logged_and_merged_bytes_ = 0, published_turnover_ = 0;
  storage::Lane lane_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_LANE_H_

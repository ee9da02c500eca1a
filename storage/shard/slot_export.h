// Exports slots as a stream of effects that rebuilds them on an empty target, while commands continue.
//
// The databases are scanned in turn, slot by slot. An effect on a key that the scan has passed goes into the stream; an
// effect on another key does not, because the scan will find its result. So nothing is saved before a change, no write
// ever waits for the reader, and snapshots run beside it. Thread: the shard's, except for EncodePiece.
#ifndef SKEIN_STORAGE_SHARD_SLOT_EXPORT_H_
#define SKEIN_STORAGE_SHARD_SLOT_EXPORT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "storage/log/effect.h"
#include "storage/shard/access_tracker.h"
#include "storage/shard/pinned_slots.h"
#include "storage/shard/snapshot_chunk.h"

namespace skein::storage {

class SlotExport {
 public:
  // A part of the stream, which consists of complete keys followed by effects.
  struct Piece {
    std::unique_ptr<PackedChunk> values;  // may be null; shares large values with the shard
    std::string effects;
  };

  // `slots` may include slots of other storage shards. At most `limit` bytes of effects may wait for Take. `databases`
  // is the target's number of databases, and `level` is the highest record level that the target accepts.
  SlotExport(const SlotSet& slots, uint64_t limit, uint32_t databases = 1, uint8_t level = kEffectLevel)
      : slots_(slots), limit_(limit), databases_(databases), level_(level) {}

  // Call this before the first Take. Returns FailedPrecondition if the slots hold a key that the target cannot accept.
  absl::Status CheckLevel(const Keyspace& keyspace) const;

  // Scans about `keys` more keys, and returns the buffered pieces. Errors are final: the buffer overflowed, the keys
  // were flushed, or the target does not support an effect or lacks its database.
  absl::StatusOr<std::vector<Piece>> Take(const Keyspace& keyspace, const AccessTracker& access, size_t keys);
  bool scanned() const { return db_ == kScanned; }
  bool Covers(uint16_t slot) const { return slots_[slot]; }
  const SlotSet& slots() const { return slots_; }
  // The note must concern only exported slots of this shard (standby_positions.h).
  void AddStandbyNote(std::string_view note);
  // The keys' LRU or LFU data. It must reach the target after the pieces that have been taken so far.
  UseHints& hints() { return hints_; }

  // The shard calls this for each effect, before it changes the data.
  void OnEffect(const Keyspace& keyspace, UnixMillis now, uint32_t db, uint16_t slot, Verb verb,
                LoggedEffect::Words words, LoggedEffect::Words rest);

 private:
  static constexpr uint32_t kScanned = UINT32_MAX;

  bool Passed(uint32_t db, uint16_t slot, std::string_view key) const;
  void OnTransfer(const Keyspace& keyspace, uint32_t db, uint16_t slot, Verb verb, LoggedEffect::Words words);
  void OnHashSetKeep(const Keyspace& keyspace, UnixMillis now, uint32_t db, std::string_view key,
                     LoggedEffect::Words pairs);
  // Fails the export if the target lacks the database.
  void Require(uint32_t db);
  void AddValue(uint32_t db, const Entry& entry);
  void AddEffect(uint32_t db, Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest = {});

  const SlotSet slots_;
  const uint64_t limit_;
  const uint32_t databases_;
  const uint8_t level_;
  uint32_t db_ = 0, slot_ = 0;  // the position of the scan
  uint64_t cursor_ = 0;
  std::vector<Piece> pieces_;
  UseHints hints_;
  uint64_t bytes_ = 0;
  absl::Status status_;
};

// Appends the piece to *body in the form of a record's body. Every piece starts and ends in database 0, so pieces can
// be concatenated. While encoding a large value, this periodically calls `send`, also with database 0 selected; `send`
// may consume the content of *body. The effects of the piece are read with CopyOnce. If memory is refused, this returns
// an error and *body is incomplete.
absl::Status EncodePiece(const SlotExport::Piece& piece, std::string* body, absl::FunctionRef<void()> send);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SLOT_EXPORT_H_

// A storage shard's share of the transactions that span shards: the parts that it has prepared, the keys that these
// lock, and the decisions that other shards may still ask for. The table changes only through notes, which travel in
// records and base files (storage/FORMAT.md, "Transaction notes"). Pure.
#ifndef SKEIN_STORAGE_SHARD_PENDING_TRANSACTIONS_H_
#define SKEIN_STORAGE_SHARD_PENDING_TRANSACTIONS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "storage/base/types.h"

namespace skein::storage {

// The beginning of a note's event, and the name of the auxiliary field of a base file.
inline constexpr std::string_view kTransactionEvent = "txn/", kTransactionField = "skein-transactions";

class PendingTransactions {
 public:
  using Words = std::span<const std::string_view>;

  struct Part {
    std::string_view id;
    std::string_view decider;  // a shard ID
    int64_t patience_ms = 0;   // how long its coordinator waits for a step
    UnixMillis time = 0;       // the part runs as of this time
    uint32_t db = 0;
    Words written = {}, read = {};  // the keys of this storage shard that it locks, in all databases
    Words commands = {};            // only one of the part's storage shards has them

    // A command such as FLUSHDB names no key.
    bool locks_all() const { return written.empty() && read.empty(); }
  };
  struct Decision {
    std::string_view id;
    std::string_view participants;  // shard IDs, separated by commas
    std::string_view skipped;       // the conditions that have failed
  };

  static std::string PrepareNote(const Part& part);
  static std::string DecideNote(const Decision& decision);
  // Removes the parts and the decisions with these IDs.
  static std::string EndNote(Words ids);
  std::string EndAllNote() const;
  // Like EndNote, in a record that has the effects of the part.
  static std::string RunNote(std::string_view id);
  enum class Step : uint8_t { kPrepare, kDecide, kRun, kOther };
  // Returns what a note records, and the ID unless that is kOther.
  static std::pair<Step, std::string_view> StepOf(std::string_view note);
  // An ID ends with a dash and the number of parts. That is 0 if the transaction only reads.
  static uint32_t CountParts(std::string_view id);
  // Returns the notes in a value of kTransactionField.
  static std::vector<std::string_view> NotesIn(std::string_view encoded);

  // A note that is malformed changes nothing.
  void Apply(std::string_view note);
  // Returns the value of kTransactionField, and replaces the table with such a value.
  std::string Encode() const;
  void Load(std::string_view encoded);

  bool empty() const { return parts_.empty() && decisions_.empty(); }
  // The results are valid until the next change. They are null for an unknown ID.
  const Part* FindPart(std::string_view id) const { return Find(parts_, id); }
  const Decision* FindDecision(std::string_view id) const { return Find(decisions_, id); }
  void ForEachPart(absl::FunctionRef<void(const Part&)> fn) const;
  void ForEachDecision(absl::FunctionRef<void(const Decision&)> fn) const;
  size_t part_count() const { return parts_.size(); }
  size_t decision_count() const { return decisions_.size(); }
  // The number of parts and decisions that this table has ever had.
  uint64_t total() const { return total_; }

  // ---- Locks. The times say since when the key, the slot or any key has been locked.
  bool any_locks() const { return !parts_.empty(); }
  // Whether a part names the key, or a key of the slot.
  bool Locks(std::string_view key) const { return any_locks() && locks_.contains(key); }
  bool LocksKeyIn(uint16_t slot) const { return slots_.contains(slot); }
  bool HasPreparedFlush() const;
  // Whether a part has been prepared for so long that its coordinator is no longer expected to finish it.
  bool HasStuckPart(UnixMillis now) const;
  // Returns nullopt if nothing keeps a command from reading the key or, with `write`, from changing it.
  std::optional<UnixMillis> KeyLockedSince(std::string_view key, bool write) const;
  std::optional<UnixMillis> SlotLockedSince(uint16_t slot) const;
  std::optional<UnixMillis> OldestLock() const;

 private:
  template <typename Value>
  struct Noted {
    std::string note;
    std::vector<std::string_view> words;  // of `note`
    Value value;
  };
  template <typename Value>
  using ById = absl::flat_hash_map<std::string_view, std::unique_ptr<Noted<Value>>>;
  struct Lock {
    uint32_t holders = 0, writers = 0;
    UnixMillis since = 0;
    std::unique_ptr<const std::string> key = nullptr;  // owns the name under which `locks_` has this
  };

  template <typename Value>
  static const Value* Find(const ById<Value>& table, std::string_view id) {
    const auto found = table.find(id);
    return found == table.end() ? nullptr : &found->second->value;
  }
  void Prepare(std::string_view note);
  void Decide(std::string_view note);
  void End(std::string_view id);
  // `change` is 1 or -1.
  void CountLocks(const Part& part, int change);

  uint64_t total_ = 0;
  ById<Part> parts_;
  ById<Decision> decisions_;
  absl::flat_hash_map<std::string_view, Lock> locks_;
  absl::flat_hash_map<uint16_t, Lock> slots_;
  Lock all_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_PENDING_TRANSACTIONS_H_

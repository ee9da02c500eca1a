// What one transaction has changed in the slots that are followed. Pure.
#ifndef SKEIN_OPS_ADMIN_CHANGES_CHANGE_H_
#define SKEIN_OPS_ADMIN_CHANGES_CHANGE_H_

#include <cstdint>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/feed/cluster_reader.h"
#include "storage/shard/parsed_effects.h"

namespace skein::admin {

// A DEL or FLUSHDB with this event stands for a change whose result is unknown, because it depends on keys that the
// reader does not see (node/change_feed/README.md).
inline constexpr std::string_view kChangedEvent = "changed";

// An effect of the log (storage/FORMAT.md).
struct Operation {
  const storage::EffectRow* row;
  uint32_t db;  // its ID
  std::string_view key;
  storage::LoggedEffect::Words words;  // the arguments after the key
  std::string_view event;
  uint16_t slot = storage::kNoSlot;  // of the key
  const Slots* slots = nullptr;      // those to which an effect on whole databases applies

  bool unknown() const { return event == kChangedEvent; }
  storage::EffectKeys Keys() const { return row->shape.Keys(db, key, words); }
};

// It refers to the Transaction, and can be used again for the next one.
class CommittedChange {
 public:
  // DataLoss if a record is malformed.
  absl::Status Read(const Transaction& transaction);

  // The same for every reader, on every node of the shard.
  const std::string& id() const { return id_; }
  storage::UnixMillis time() const { return time_; }
  // The ID of the transaction across shards of which this is a part, or else empty.
  std::string_view transaction() const { return transaction_; }
  // The notes of transactions across shards, without storage::kTransactionEvent.
  const std::vector<std::string_view>& notes() const { return notes_; }
  // None if the transaction belongs to a migration.
  const std::vector<Operation>& operations() const { return operations_; }
  // The further slots that a consumer cannot rebuild after this change, if it has no valid copy of `stale`.
  std::optional<Slots> Spoils(const Slots& stale) const;

 private:
  Operation OperationAt(size_t index) const;
  void AddOnKeys(const Operation& operation, const Slots& followed);
  void AddOnDatabases(Operation operation, Slots slots);

  std::string id_;
  std::string_view transaction_;
  std::vector<std::string_view> notes_;
  storage::UnixMillis time_ = 0;
  storage::ParsedEffects parsed_;
  std::vector<Operation> operations_;
  std::forward_list<Slots> slots_;  // the newest first
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_CHANGE_H_

// Deletes expired keys, hash fields and messages of idempotent producers, both on access and in an active cycle.
// Something has expired once its time is earlier than the shard's clock. Deletions are effects, so they need an open
// record. Pinned slots are skipped. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_EXPIRATION_H_
#define SKEIN_STORAGE_SHARD_EXPIRATION_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "storage/base/types.h"

namespace skein::storage {

class Entry;
class ExpirySchedule;
class WriteContext;

class Expiration {
 public:
  struct Stats {
    uint64_t keys = 0, fields = 0;
    uint64_t active_fields = 0;  // the fields among those that the active cycle deleted
  };
  struct Slice {
    uint32_t expired;      // keys
    bool more_due;         // call again soon
    bool blocked = false;  // a lane has met a slot that another thread holds
  };

  // `context` outlives this.
  explicit Expiration(WriteContext* context);
  ~Expiration();

  // True by default. False on a replica, which waits for its primary's DEL.
  void set_enabled(bool yes) { enabled_ = deletes_on_access_ = yes; }
  bool enabled() const { return enabled_; }

  // Unless `may_delete`, this command only treats expired data as missing.
  void BeginCommand(bool may_delete) { deletes_on_access_ = enabled_ && may_delete; }
  bool deletes_on_access() const { return deletes_on_access_; }
  void EndCommand() {
    if (!omitted_.empty()) [[unlikely]]
      DeleteOmitted();
  }

  // "DEL key" with the event "expired", for a key that the caller has found expired.
  void DeleteExpired(uint32_t db, const Key& key);
  // Deletes the expired ones among these fields, with the event "hexpired". This invalidates views of the hash, so a
  // command calls it before its lookup or after its reply. The arguments must not point into the hash.
  void ExpireFields(uint32_t db, const Key& key, std::span<const std::string_view> fields);

  // A command that iterates cannot delete the expired keys and fields that it omits, and reports them here. With
  // set_deletes_omitted, EndCommand deletes them, so that a new primary with a slower clock cannot show them again.
  void OmitExpired(uint32_t db, const Entry& entry, std::optional<std::string_view> field = std::nullopt);
  // Returns whether the key has expired, and calls OmitExpired if so.
  bool OmitIfExpired(uint32_t db, const Entry& entry);
  void set_deletes_omitted(bool yes) { deletes_omitted_ = yes; }

  // One step of the active cycle: examines about `max_keys` keys and as many fields, the earliest first. Only if
  // enabled. A lane expires only whole keys, and keeps their slots claimed.
  Slice ExpireSome(uint32_t max_keys);
  // Whether fields or messages have expired, which only a thread with exclusive access can delete.
  bool HasDueParts() const;
  // For a lane: takes the settings of the shard's own Expiration.
  void Follow(const Expiration& owner) {
    enabled_ = owner.enabled_;
    deletes_omitted_ = owner.deletes_omitted_;
  }

  const Stats& stats() const { return stats_; }
  void AddStats(const Stats& more);
  void ResetStats() { stats_ = {}; }

 private:
  void DeleteOmitted();
  // Both return how much of `budget` they used.
  uint32_t ExpireDueKeys(uint32_t db, uint32_t budget, bool* blocked);
  uint32_t ExpireDueFields(uint32_t db, uint32_t budget);
  // Returns the number of fields deleted.
  uint32_t ExpireDueFieldsOf(uint32_t db, const Key& key, const Entry& entry, uint32_t limit);

  WriteContext& context_;
  bool enabled_ = true;
  bool deletes_on_access_ = true;
  bool deletes_omitted_ = false;
  // From OmitExpired until EndCommand: the fields, by database and key.
  std::map<std::pair<uint32_t, std::string>, std::set<std::string>> omitted_;
  const std::unique_ptr<ExpirySchedule> schedule_;
  Stats stats_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EXPIRATION_H_

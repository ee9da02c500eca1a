// The lines of skein-admin changes --values. README.md explains why they end with the current values. Used by one
// thread.
#ifndef SKEIN_OPS_ADMIN_CHANGES_VALUE_LINES_H_
#define SKEIN_OPS_ADMIN_CHANGES_VALUE_LINES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>

#include "ops/admin/base/patience.h"
#include "ops/admin/changes/change_lines.h"
#include "ops/admin/changes/live_reader.h"
#include "ops/admin/data/key_reader.h"

namespace skein::admin {

class ValueLines final : public ChangeLines {
 public:
  // All versions will be greater than `version`.
  ValueLines(Writer write, Primaries primaries, const Patience& patience, int64_t version)
      : ChangeLines(std::move(write)), primaries_(std::move(primaries)), patience_(patience), version_(version) {}

  // Asks for a new snapshot where changed keys cannot be named. Call it before the first step, and after each one.
  absl::Status Review(LiveReader& reader);
  // Reads and prints the keys that have changed. Only then is the reader's cursor valid.
  absl::Status PrintChanged();
  int64_t version() const { return version_; }

  absl::Status OnChange(const CommittedChange& change) override;
  absl::Status OnSnapshot(const Slots& slots, storage::UnixMillis time) override;
  absl::Status OnKey(const storage::RdbItem& item) override;
  absl::Status OnSynced(const Slots& slots) override;

 private:
  int64_t NextVersion();
  absl::StatusOr<bool> CanLoseWrites();
  // Whether commands reach the keys of the database with this ID.
  absl::StatusOr<bool> CanRead(uint32_t db);
  uint32_t IdOf(uint32_t number) const;
  absl::Status ReadAndPrintChanged();
  absl::Status PrintRead(const Key& key, const KeyValue& value);
  absl::Status PrintClear(int64_t version, std::optional<uint32_t> db, const Slots& slots);
  void BeginValue(uint32_t db, std::string_view key);
  void PutValue(const storage::RdbItem& item);

  Primaries primaries_;
  Patience patience_;
  int64_t version_;
  int64_t snapshot_version_ = 0;
  std::unordered_set<Key, KeyHash> changed_;
  size_t changed_bytes_ = 0;
  bool knows_databases_ = false;                   // CanRead has refreshed the list of whole databases in this step.
  Slots unknown_;                                  // These slots have changes whose keys cannot be named or read.
  std::map<std::string, ShardProgress> reviewed_;  // by shard ID
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_VALUE_LINES_H_

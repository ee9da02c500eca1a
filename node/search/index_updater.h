// Passes the documents of one storage shard to the indexes: changed ones at the end of each record, and existing ones
// through backfills. The shard's lock guards it.
#ifndef SKEIN_NODE_SEARCH_INDEX_UPDATER_H_
#define SKEIN_NODE_SEARCH_INDEX_UPDATER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "node/search/backfill.h"
#include "node/search/index_set.h"
#include "node/search/prefix_filter.h"
#include "storage/keyspace/key_observer.h"
#include "storage/shard/shard.h"

namespace skein::node {

class IndexUpdater final : private storage::KeyObserver {
 public:
  // The shard must outlive the updater.
  explicit IndexUpdater(storage::Shard* shard);
  ~IndexUpdater() { shard_.ObserveKeys(nullptr); }
  IndexUpdater(const IndexUpdater&) = delete;
  IndexUpdater& operator=(const IndexUpdater&) = delete;

  // Starts backfills for the indexes that are new, extended or incomplete. The updater observes no keys while there is
  // no index. Unless MarkIncomplete has been called, it looks only at the indexes that have changed.
  void Adopt(const IndexSetPtr& indexes);
  // Takes the documents from this database from now on: 0, or its ID as a whole database.
  void Follow(uint32_t db);
  // Any thread may call this.
  uint32_t database() const { return db_.load(std::memory_order_relaxed); }
  // Pushes what the running transaction or script has changed so far, so that its own query can see that.
  void PushOpenRecord() { PushChanges(/*record_ended=*/false); }
  bool has_unpushed_changes() const { return !touched_.empty(); }
  // Does one step of one backfill. Returns kDone if that has ended or none is left, and kPaused if none can go on soon.
  Backfill::Result StepBackfills(const Backfill::Room& room);

  // Whether the home loop has to call Adopt and StepBackfills. Any thread may call these four.
  bool has_work() const { return outdated_.load() || backfilling_.load(std::memory_order_relaxed); }
  void MarkOutdated() { outdated_.store(true); }
  void MarkIncomplete() {
    incomplete_.store(true);
    MarkOutdated();
  }
  bool TakeOutdated() { return outdated_.load() && outdated_.exchange(false); }

 private:
  struct Touched {
    uint16_t slot = 0;
    std::optional<search::KeyType> type_before = {};
    BeforeImage image = {};
    // These tell later whether the indexed values have changed.
    absl::InlinedVector<std::pair<uint64_t, search::HashDigest>, 1> digests = {};  // by the ID of the index
    std::shared_ptr<const search::Capture> json_before = {};
  };
  struct Outgoing {
    DefinitionPtr definition;
    std::vector<IndexChange> changes;
    std::vector<BeforeImage> images;
    bool defers = false;
  };

  bool MayObserve(std::string_view key) const override { return filter_.MayMatch(key); }
  void BeforeKeyChange(const storage::Key& key, const storage::Entry& entry) override {
    if (filter_.MayMatch(key.bytes)) Touch(key, entry, /*before=*/true);
  }
  void AfterKeyChange(const storage::Key& key, const storage::Entry& entry) override {
    if (filter_.MayMatch(entry.key())) Touch(key, entry, /*before=*/false);
  }
  void OnRecordEnd() override {
    if (!touched_.empty()) PushChanges(/*record_ended=*/true);
  }
  void OnDatabaseReplaced() override;

  void Touch(const storage::Key& key, const storage::Entry& entry, bool before);
  void PushChanges(bool record_ended);
  const storage::Entry* Find(std::string_view key) const;
  // Returns nothing if the index need not hear of the change.
  std::optional<IndexChange> ChangeFor(const search::RegisteredIndex& index, const std::string& key,
                                       const Touched& touched, const storage::Entry* entry) const;
  // Removes from a change what a paused backfill will index later. Returns the definition with which to queue it.
  DefinitionPtr LeaveToBackfill(const search::RegisteredIndex& index, const std::string& key, IndexChange* change);
  // Whether a record that has already captured so many bytes may capture more.
  bool MayCapture(size_t bytes, const LiveIndex& index) const;
  Backfill::Result PushDeferred(const Backfill::Room& room);
  void ReviewBackfill(uint64_t id, bool has_new_fields);
  void RebuildFilter();
  void BeginBackfill(const search::RegisteredIndex& index);

  storage::Shard& shard_;
  const std::shared_ptr<search::SlotMask> slots_ = std::make_shared<search::SlotMask>();
  IndexSetPtr indexes_ = std::make_shared<IndexSet>();
  PrefixFilter filter_;
  size_t stale_in_filter_ = 0;  // indexes that have been dropped since the filter was built
  // By the ID of the index, the documents that records have changed but could not capture. See LiveIndex::Defer.
  std::map<uint64_t, std::set<std::string>> deferred_;
  absl::flat_hash_map<std::string, Touched> touched_;  // the documents that the open record has changed
  std::deque<Backfill> backfills_;                     // They take turns.
  // The indexes have nothing from this shard, and no backfill has made a step, so changes need not be passed on.
  bool erased_ = false;
  std::atomic<bool> outdated_{false}, incomplete_{false}, backfilling_{false};
  std::atomic<uint32_t> db_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_INDEX_UPDATER_H_

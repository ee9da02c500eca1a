// Passes the documents of one storage shard to the indexes: changed ones at the end of each record, and existing ones
// through backfills. The shard's lock guards it.
#ifndef SKEIN_NODE_SEARCH_INDEX_UPDATER_H_
#define SKEIN_NODE_SEARCH_INDEX_UPDATER_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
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
  // no index.
  void Adopt(const IndexSetPtr& indexes);
  // Pushes what the running transaction or script has changed so far, so that its own query can see that.
  void PushOpenRecord() { PushChanges(/*record_ended=*/false); }
  bool has_unpushed_changes() const { return !touched_.empty(); }
  // Does one step of one backfill. Returns kDone if none is left, and kPaused if none can go on soon.
  Backfill::Result StepBackfills(const Backfill::Room& room);

  // Whether the home loop has to call Adopt and StepBackfills. Any thread may call these three.
  bool has_work() const { return outdated_.load() || backfilling_.load(std::memory_order_relaxed); }
  void MarkOutdated() { outdated_.store(true); }
  bool TakeOutdated() { return outdated_.load() && outdated_.exchange(false); }

 private:
  struct Touched {
    uint16_t slot = 0;
    std::optional<search::KeyType> type_before = {};
    BeforeImage image = {};
  };
  struct Outgoing {
    DefinitionPtr definition;
    std::vector<IndexChange> changes;
    std::vector<BeforeImage> images;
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
  void BeginBackfill(const search::RegisteredIndex& index);

  storage::Shard& shard_;
  const std::shared_ptr<search::SlotMask> slots_ = std::make_shared<search::SlotMask>();
  IndexSetPtr indexes_ = std::make_shared<IndexSet>();
  PrefixFilter filter_;
  absl::flat_hash_map<std::string, Touched> touched_;  // the documents that the open record has changed
  std::deque<Backfill> backfills_;                     // They take turns.
  // The indexes have nothing from this shard, and no backfill has made a step, so changes need not be passed on.
  bool erased_ = false;
  std::atomic<bool> outdated_{false}, backfilling_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_INDEX_UPDATER_H_

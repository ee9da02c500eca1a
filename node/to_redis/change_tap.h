// Turns the effects of one storage shard into commands for one client of SYNC. The caller holds the shard's lock.
//
// The tap sees each effect before the data changes, because some commands can only be derived from the data.
#ifndef SKEIN_NODE_TO_REDIS_CHANGE_TAP_H_
#define SKEIN_NODE_TO_REDIS_CHANGE_TAP_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/to_redis/change_text.h"
#include "node/to_redis/dialect.h"
#include "node/to_redis/sync_queue.h"
#include "node/to_redis/unit_joiner.h"
#include "storage/rdb/writer.h"
#include "storage/shard/effect_listener.h"

namespace skein::node {

class ChangeTap final : public storage::EffectListener {
 public:
  // If one of several storage shards flushes more keys than this, the queue ends, because a new RDB is cheaper than a
  // list of the keys.
  static constexpr uint64_t kMaxFlushedKeys = 65536;

  // The taps of one client share `joiner`.
  ChangeTap(std::shared_ptr<UnitJoiner> joiner, const Dialect& dialect, const storage::Shard* shard)
      : shard_(*shard),
        joiner_(std::move(joiner)),
        queue_(&joiner_->queue()),
        dialect_(dialect),
        record_(joiner_->record(shard->index())) {}
  // Ends the queue.
  ~ChangeTap() override;
  ChangeTap(const ChangeTap&) = delete;
  ChangeTap& operator=(const ChangeTap&) = delete;

  void OnEffect(uint32_t db, storage::Verb verb, std::string_view event, storage::LoggedEffect::Words words,
                storage::LoggedEffect::Words rest) override;
  bool OnRecordEnd() override;

 private:
  // A key that is sent whole, once the previous effect has changed it.
  struct OutdatedKey {
    std::string name;
    uint32_t db;
    storage::CompressionEffort effort;
  };

  absl::Status AddKeyEffect(uint32_t db, storage::Verb verb, std::string_view event);
  absl::Status AddNodeEffect(uint32_t db, storage::Verb verb);
  // The IDs are in the order of storage::NextDatabase.
  absl::Status AddFlush(uint32_t first_db, uint32_t end_db);
  void AddLibraries(bool replace_all);
  // Adds RESTORE for `outdated_`, if there is such a key.
  absl::Status AddOutdatedKey();

  const storage::Shard& shard_;  // owns this
  const std::shared_ptr<UnitJoiner> joiner_;
  SyncQueue* const queue_;
  const Dialect dialect_;
  ChangeText& record_;
  std::vector<std::string_view> words_;  // of the current effect
  std::optional<OutdatedKey> outdated_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_CHANGE_TAP_H_

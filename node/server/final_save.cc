#include "node/server/final_save.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <thread>

#include "glog/logging.h"
#include "node/config/check.h"
#include "node/replication/replication_service.h"
#include "storage/save/saver.h"

namespace skein::node {

absl::Status FinalSave::Run(const ShutdownOptions& options, const Config& config, ReplicationService& replication,
                            WritePause* pause) {
  if (!options.save && (options.nosave || EffectiveSave(config).empty())) return absl::OkStatus();
  // The old data may be gone already, and the new data can be loaded without the primary.
  while (!options.force && replication.copy().full_sync().arrived()) {
    LOG_FIRST_N(INFO, 1) << "loading the primary's snapshots before the final save";
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  // A partial copy of the primary's data must not replace the RDB file.
  if (const absl::Status complete = replication.CheckWhole(); !complete.ok()) {
    LOG(WARNING) << "stopping without a save: " << complete.message();
    return absl::OkStatus();
  }
  const storage::MutexLock same_data(&data_->layout_mutex());
  LOG(INFO) << "saving the data before stopping; writes wait";
  pause->Begin();
  const uint64_t offset = SumOfLogEnds();
  absl::Status status = SaveAndWait();
  LOG_IF(ERROR, !status.ok()) << "the data could not be saved: " << status.message();
  if (status.ok()) saved_offset_ = offset;
  if (!replication.CheckWhole().ok()) return absl::OkStatus();  // a full synchronization has begun meanwhile
  return status;
}

absl::Status FinalSave::RepeatIfOutdated() {
  if (!saved_offset_.has_value() || !ChangedSinceSave()) return absl::OkStatus();
  if (std::ranges::any_of(shards_->hosts(), &ShardHost::loading)) {
    LOG(WARNING) << "stopping during a full synchronization; the RDB file has the data from before it";
    return absl::OkStatus();
  }
  absl::Status status = data_->get()->SaveNow();
  LOG_IF(ERROR, !status.ok()) << "saving the data: " << status.message();
  return status;
}

uint64_t FinalSave::SumOfLogEnds() const {
  uint64_t sum = 0;
  for (const ShardHost* host : shards_->hosts()) sum += host->end();
  return sum;
}

absl::Status FinalSave::SaveAndWait() {
  storage::Saver* const saver = data_->get()->saver();
  if (saver == nullptr) return data_->get()->SaveNow();
  // A running save began before writes were paused.
  saver->Cancel();
  auto ended = std::make_shared<std::promise<absl::Status>>();
  bool scheduled = false;
  const absl::Status started =
      saver->StartRdb(/*schedule=*/true, &scheduled,
                      {.begun = nullptr, .ended = [ended](const absl::Status& status) { ended->set_value(status); }});
  return started.ok() ? ended->get_future().get() : started;
}

bool FinalSave::ChangedSinceSave() const {
  storage::DataSet& data = *data_->get();
  // Without an AOF, the file also holds the position from which replication continues.
  if (!data.logged() && SumOfLogEnds() != saved_offset_) return true;
  uint64_t changes = 0;
  for (uint32_t i = 0; i < shards_->count(); ++i) changes += data.shard(i).effect_log().changes();
  return data.saver() == nullptr || data.saver()->status().changes_at_save != changes;
}

}  // namespace skein::node

// What a data set adds to the saver: its logs, and the calls around serving.
#ifndef SKEIN_STORAGE_DATA_SET_SAVER_H_
#define SKEIN_STORAGE_DATA_SET_SAVER_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "storage/base/thread.h"
#include "storage/data_set.h"
#include "storage/folder/log_set.h"
#include "storage/save/saver_impl.h"

namespace skein::storage {

// LogSet as the saver sees it.
class LogSetForSaver final : public SaverLogs {
 public:
  using OnShard = std::function<void(Shard*)>;
  LogSetForSaver(LogSet* logs, OnShard attach, OnShard detach)
      : logs_(logs), attach_(std::move(attach)), detach_(std::move(detach)) {}
  absl::StatusOr<Lsn> Rotate(uint32_t shard) override { return logs_->Rotate(shard); }
  absl::Status WaitDurable(uint32_t shard, Lsn lsn, uint64_t life) override {
    return logs_->WaitDurable(shard, lsn, life);
  }
  void AwaitReplicated(uint32_t shard, Lsn lsn, const std::function<bool()>& cancelled) override {
    logs_->AwaitReplicated(shard, lsn, cancelled);
  }
  void WakeReplicated() override { logs_->WakeReplicated(); }
  NewBase NextBase(uint32_t shard) override {
    LogSet::NewBase base = logs_->NextBase(shard);
    return {base.sequence, std::move(base.path), base.life};
  }
  absl::Status InstallBase(uint32_t shard, const NewBase& base, Lsn lsn, Lsn first_incr) override {
    return logs_->InstallBase(shard, {base.sequence, base.path, base.life}, lsn, first_incr);
  }
  void ApplyRetention(const RetentionPolicy& policy) override { logs_->ApplyRetention(policy); }
  absl::Status Revive(const std::vector<Revival>& logs) override {
    std::vector<LogSet::Revival> all;
    all.reserve(logs.size());
    for (const auto& [shard, base, lsn] : logs) all.push_back({shard, {base.sequence, base.path, base.life}, lsn});
    return logs_->Revive(all);
  }
  std::vector<Reign> HistoryUpTo(uint32_t shard, Lsn lsn) const override { return logs_->HistoryUpTo(shard, lsn); }
  bool Poisoned(uint32_t shard) const override { return logs_->NeedsRevival(shard); }
  DataSet::Stats stats() const override { return logs_->stats(); }
  void Attach(Shard* shard) override { attach_(shard); }
  void Detach(Shard* shard) override { detach_(shard); }
  absl::StatusOr<Lsn> ListStart(uint32_t shard) override { return logs_->ListStart(shard); }
  absl::Status TakePlace() override { return logs_->TakePlace(); }

 private:
  LogSet* const logs_;
  const OnShard attach_, detach_;
};

// The saver of a data set, from BeginServing to the set's end.
class DataSetSaver {
 public:
  using PlaceOf = std::function<ShardPlace(const Shard&)>;
  DataSetSaver(const DataSetOptions& options, PlaceOf place_of) : options_(options), place_of_(std::move(place_of)) {}
  // Must succeed before Begin, which is called when the previous data set is already gone.
  absl::Status ReserveThread() { return reserved_thread_.Reserve("saver"); }
  // Looks at the shards, which nobody else does yet. `logs` may be null.
  void Begin(const std::vector<Shard*>& shards, DataSet::RunOnShard run_on_shard, SaverLogs* logs);
  void End();
  // What it tells begins with this. Before Begin.
  void GoOnFrom(const SaveStatus& before) { before_ = before; }
  Saver* saver() { return saver_.get(); }
  SaverImpl* impl() { return saver_.get(); }
  // With the options that are set now.
  absl::Status SaveNow(const std::vector<Shard*>& shards) const;

 private:
  const DataSetOptions options_;
  const PlaceOf place_of_;  // SaverEnv::place_of
  std::optional<SaveStatus> before_;
  Thread reserved_thread_;  // until Begin
  std::unique_ptr<SaverImpl> saver_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_DATA_SET_SAVER_H_

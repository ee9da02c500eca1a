// The steps of SaveRun for an RDB file of all storage shards, and its temporary file.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/base/mutex.h"
#include "storage/save/save_run.h"
#include "storage/save/save_run_parts.h"
#include "storage/shard/shard.h"

namespace skein::storage {
namespace {

constexpr std::string_view kTempHead = "temp-", kTempTail = ".rdb";

std::string TempName() { return std::string(kTempHead) + std::to_string(getpid()) + std::string(kTempTail); }

}  // namespace

absl::Status SaveRun::BeginRdb() {
  rdb_output_ =
      std::make_unique<Output>(env_.fs, JoinPath(RdbDir(), TempName()), plan_.options.incremental_sync, &pace_,
                               RdbEncoderOptions{.valkey = plan_.options.valkey,
                                                 .compress = plan_.options.compress,
                                                 .checksum = plan_.options.checksum,
                                                 .active_times = plan_.options.valkey,
                                                 .short_backlen = plan_.options.short_backlen,
                                                 .database_numbers = plan_.database_numbers});
  if (elsewhere_) {
    rdb_output_->file.Use(std::move(plan_.into));
  } else if (absl::Status status = rdb_output_->file.Open(); !status.ok()) {
    return status;
  }
  KillPoint("rdb.made");
  constexpr std::chrono::milliseconds kRetry(10);
  while (!StartAllSnapshots()) {
    if (plan_.queue->WaitUntil(SavePace::Clock::now() + kRetry)) continue;
    rdb_output_->file.Remove();
    return absl::CancelledError("cancelled");
  }
  return absl::OkStatus();
}

bool SaveRun::StartAllSnapshots() {
  const bool gated = plan_.unit_gate != nullptr && env_.shards > 1;
  const auto idle = [this] {
    return VisitShards(env_.run_on_shard, env_.shards, [](Shard& shard) { return !shard.snapshots().running(); });
  };
  // First with the gate open, so that units do not wait for another snapshot or a long script.
  if (gated && !idle()) return false;
  // An RDB needs the snapshots of all shards at once. Two that queued up in different orders would wait for each other.
  static Mutex same_order;
  const MutexLock lock(&same_order);
  if (gated) no_units_.emplace(plan_.unit_gate);
  if (gated && !idle()) {
    no_units_.reset();
    return false;
  }
  for (Part& part : parts_) StartSnapshot(part);
  return true;
}

absl::Status SaveRun::CheckUnits() const {
  const auto saved = [this](const UnitPart& part) { return part.lsn < parts_[part_of_[part.shard]].start->lsn; };
  for (const Part& part : parts_) {
    if (part.follows && !std::ranges::all_of(part.dependencies, saved)) {
      return absl::CancelledError("the node is still being synchronized with its primary");
    }
  }
  return absl::OkStatus();
}

absl::Status SaveRun::FinishRdb() {
  rdb_output_->encoder.End();
  SaveFile& file = rdb_output_->file;
  if (absl::Status status = file.Finish(); !status.ok()) return status;
  KillPoint("rdb.synced");
  plan_.progress->bytes_written += rdb_output_->NewBytes();
  if (plan_.queue->interrupted()) return absl::CancelledError("cancelled");
  if (elsewhere_) return absl::OkStatus();
  const std::string path = JoinPath(RdbDir(), plan_.options.rdb_name);
  if (absl::Status status = env_.fs->Rename(file.path(), path); !status.ok()) return status;
  KillPoint("rdb.renamed");
  if (absl::Status status = env_.fs->SyncDir(RdbDir()); !status.ok()) return status;
  KillPoint("rdb.folder-synced");
  return absl::OkStatus();
}

void SaveRun::StepShardsInline(const std::vector<Shard*>& shards, SaverEnv* env, Plan* plan) {
  env->run_on_shard = [&shards](uint32_t shard, const std::function<void(Shard&)>& fn) { fn(*shards[shard]); };
  plan->rate = [] { return uint64_t{0}; };
  plan->step = [&shards] {
    for (Shard* const shard : shards) shard->snapshots().Step(256);
  };
}

absl::Status SaveRdbNow(FileSystem* fs, const std::string& dir, const SaveOptions& options,
                        const std::vector<Shard*>& shards, const std::function<ShardPlace(const Shard&)>& place_of) {
  SaverEnv env;
  env.place_of = place_of;
  env.fs = fs;
  env.dir = dir;
  env.shards = static_cast<uint32_t>(shards.size());
  SaveRun::Plan plan;
  plan.kind = SaveStatus::Kind::kRdb;
  plan.options = options;
  plan.queue = std::make_shared<SaveQueue>();
  plan.progress = std::make_shared<SaveProgress>();
  for (uint32_t i = 0; i < env.shards; ++i) {
    plan.shards.push_back(i);
    plan.progress->budgets.push_back(std::make_shared<SnapshotBudget>(options.buffer_limit, nullptr));
  }
  SaveRun::StepShardsInline(shards, &env, &plan);
  return SaveRun(env, std::move(plan)).Execute();
}

void RemoveLeftovers(FileSystem* fs, const std::string& dir) {
  const absl::StatusOr<std::vector<std::string>> names = fs->List(dir);
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    if (name.size() <= kTempHead.size() + kTempTail.size() || !name.starts_with(kTempHead) ||
        !name.ends_with(kTempTail)) {
      continue;
    }
    const std::string digits = name.substr(kTempHead.size(), name.size() - kTempHead.size() - kTempTail.size());
    if (digits.size() > 9 || !std::all_of(digits.begin(), digits.end(), [](char c) { return c >= '0' && c <= '9'; })) {
      continue;
    }
    // One that another process in this folder is writing now is left to it.
    const pid_t pid = static_cast<pid_t>(std::stol(digits));
    if (pid != getpid() && !(kill(pid, 0) != 0 && errno == ESRCH)) continue;
    const absl::Status status = fs->RemoveFile(JoinPath(dir, name));
    if (status.ok()) {
      LOG(INFO) << "removed " << JoinPath(dir, name) << ", left by an interrupted save";
    } else {
      LOG(WARNING) << "could not remove " << status.message();
    }
  }
}

}  // namespace skein::storage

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
#include "storage/folder/known_snapshots.h"
#include "storage/save/save_run.h"
#include "storage/save/save_run_parts.h"
#include "storage/shard/shard.h"

namespace skein::storage {
namespace {

constexpr std::string_view kTempHead = "temp-", kTempTail = ".tmp";

// The claim of the RDB file also covers this name. A process ID would not be unique among containers.
std::string TempName(const std::string& rdb_name) { return std::string(kTempHead) + rdb_name + std::string(kTempTail); }

// What stands between kTempHead and `tail`; empty if the name has another form.
std::string MiddleOfTempName(const std::string& name, std::string_view tail) {
  const size_t frame = kTempHead.size() + tail.size();
  if (name.size() <= frame || !name.starts_with(kTempHead) || !name.ends_with(tail)) return "";
  return name.substr(kTempHead.size(), name.size() - frame);
}

// Whether this is temp-PID.rdb, as Redis and releases before 0.6.0 name the file, and no other process has that ID.
bool IsOfEndedProcess(const std::string& name) {
  const std::string digits = MiddleOfTempName(name, ".rdb");
  if (digits.empty() || digits.size() > 9 || digits.find_first_not_of("0123456789") != std::string::npos) return false;
  const auto pid = static_cast<pid_t>(std::stol(digits));
  return pid == getpid() || (kill(pid, 0) != 0 && errno == ESRCH);
}

}  // namespace

absl::Status SaveRun::BeginRdb() {
  const std::string temp_path = JoinPath(RdbDir(), TempName(plan_.options.rdb_name));
  rdb_output_ = std::make_unique<Output>(env_.fs, temp_path, plan_.options.incremental_sync, &pace_,
                                         RdbEncoderOptions{.valkey = plan_.options.valkey,
                                                           .compress = plan_.options.compress,
                                                           .checksum = plan_.options.checksum,
                                                           .active_times = plan_.options.valkey,
                                                           .backlen = plan_.options.backlen,
                                                           .database_numbers = plan_.database_numbers});
  if (elsewhere_) {
    rdb_output_->file.Use(std::move(plan_.into));
  } else {
    rdb_claim_ = SnapshotClaim::Of(env_.fs, JoinPath(RdbDir(), plan_.options.rdb_name));
    if (absl::Status status = rdb_claim_->Take(); !status.ok()) return status;
    if (absl::Status status = rdb_output_->file.Open(); !status.ok()) return status;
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
  const KnownSnapshots known(env_.fs, RdbDir(), JoinPath(RdbDir(), plan_.options.aof_name), plan_.options.rdb_name);
  if (absl::Status status = known.Expect(file.path()); !status.ok()) return status;
  if (absl::Status status = env_.fs->Rename(file.path(), path); !status.ok()) return status;
  KillPoint("rdb.renamed");
  if (absl::Status status = env_.fs->SyncDir(RdbDir()); !status.ok()) return status;
  KillPoint("rdb.folder-synced");
  return known.Adopt(/*create=*/plan_.options.aof_implied || env_.logs != nullptr);
}

void SaveRun::ListPresentSnapshot() const {
  const KnownSnapshots known(env_.fs, RdbDir(), JoinPath(RdbDir(), plan_.options.aof_name), plan_.options.rdb_name);
  const absl::Status listed = known.Adopt(/*create=*/true);
  LOG_IF(WARNING, !listed.ok()) << "cannot record the checksum of the RDB file: " << listed.message();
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
    // A file that another process in this directory may be writing is left to it.
    const std::string rdb_name = MiddleOfTempName(name, kTempTail);
    const bool ours = !rdb_name.empty() && std::ranges::count(*names, rdb_name + ".lock") != 0;
    const std::shared_ptr<SnapshotClaim> claim = ours ? SnapshotClaim::Of(fs, JoinPath(dir, rdb_name)) : nullptr;
    if (claim != nullptr ? !claim->Take().ok() : !IsOfEndedProcess(name)) continue;
    const absl::Status status = fs->RemoveFile(JoinPath(dir, name));
    if (status.ok()) {
      LOG(INFO) << "removed " << JoinPath(dir, name) << ", left by an interrupted save";
    } else {
      LOG(WARNING) << "could not remove " << status.message();
    }
  }
}

}  // namespace skein::storage

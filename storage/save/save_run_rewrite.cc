// The steps of SaveRun for an AOF rewrite, which writes a base for each storage shard (storage/FORMAT.md).
#include <cstddef>
#include <latch>
#include <memory>

#include "storage/base/kill_point.h"
#include "storage/save/save_run.h"
#include "storage/save/save_run_parts.h"
#include "storage/shard/shard.h"

namespace skein::storage {

void SaveRun::BeginRewrite() {
  for (Part& part : parts_) {
    if (plan_.queue->interrupted()) {
      FailPart(part, absl::CancelledError("cancelled"));
      continue;
    }
    if (!part.status.ok()) continue;  // another's failed, and this is the first rewrite
    if (absl::Status status = PrepareRewrite(part); !status.ok()) {
      Fail(part, status);
      continue;
    }
    StartSnapshot(part);
  }
  if (waiting_ == 0) TellBegun();
}

absl::Status SaveRun::PrepareRewrite(Part& part) {
  part.revive = !plan_.first && env_.logs->Poisoned(part.shard);
  part.base = env_.logs->NextBase(part.shard);
  // The file first: a full disk is found before anything has changed.
  part.output = std::make_unique<Output>(env_.fs, part.base.path, plan_.options.rewrite_incremental_sync, &pace_,
                                         RdbEncoderOptions{.compress = plan_.options.compress});
  if (absl::Status status = part.output->file.Open(); !status.ok()) return status;
  KillPoint("rewrite.base-made");
  if (plan_.first || part.revive) return absl::OkStatus();
  absl::StatusOr<Lsn> first = env_.logs->Rotate(part.shard);
  if (!first.ok()) return first.status();
  part.first_incr = *first;
  return absl::OkStatus();
}

absl::Status SaveRun::FinishRewrite(Part& part) {
  part.output->encoder.End();
  if (absl::Status status = part.output->file.Finish(); !status.ok()) return status;
  KillPoint("rewrite.base-synced");
  plan_.progress->bytes_written += part.output->NewBytes();
  const Lsn lsn = part.start->lsn;
  if (plan_.first) {
    const absl::StatusOr<Lsn> start = env_.logs->ListStart(part.shard);
    if (!start.ok()) return start.status();
    part.first_incr = *start;
  }
  if (part.revive) return absl::OkStatus();
  if (absl::Status status = env_.logs->WaitDurable(part.shard, lsn, part.base.life); !status.ok()) return status;
  KillPoint("rewrite.log-durable");
  env_.logs->AwaitReplicated(part.shard, lsn, [this] { return plan_.queue->interrupted(); });
  if (plan_.queue->interrupted()) return absl::CancelledError("cancelled");
  // From here on the manifest on disk may list the base, whatever is answered: it stays.
  part.output.reset();
  env_.logs->ApplyRetention(plan_.options.retention);
  absl::Status status = env_.logs->InstallBase(part.shard, part.base, lsn, part.first_incr);
  part.done = status.ok();
  return status;
}

void SaveRun::ReviveLogs() {
  std::vector<SaverLogs::Revival> logs;
  for (Part& part : parts_) {
    if (part.revive && plan_.queue->interrupted()) FailPart(part, absl::CancelledError("cancelled"));
    if (!part.revive || !part.status.ok()) continue;
    part.output.reset();  // as in FinishRewrite
    logs.push_back({part.shard, part.base, part.start->lsn});
  }
  if (logs.empty()) return;
  const absl::Status status = env_.logs->Revive(logs);
  for (const SaverLogs::Revival& log : logs) parts_[part_of_[log.shard]].status = status;
}

void SaveRun::DetachLogs() {
  const auto detached = std::make_shared<std::latch>(static_cast<ptrdiff_t>(env_.shards));
  for (uint32_t i = 0; i < env_.shards; ++i) {
    env_.run_on_shard(i, [detached, logs = env_.logs](Shard& shard) {
      logs->Detach(&shard);
      detached->count_down();
    });
  }
  detached->wait();
}

}  // namespace skein::storage

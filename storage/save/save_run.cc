#include "storage/save/save_run.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "storage/base/wall_clock.h"
#include "storage/log/base_head.h"
#include "storage/log/log.h"
#include "storage/log/record_log.h"
#include "storage/save/save_run_parts.h"
#include "storage/shard/shard.h"

namespace skein::storage {
namespace {

absl::Status OfShard(uint32_t shard, const absl::Status& status) {
  return absl::Status(status.code(), "shard " + std::to_string(shard) + ": " + std::string(status.message()));
}

}  // namespace

SaveRun::SaveRun(const SaverEnv& env, Plan plan)
    : env_(env),
      plan_(std::move(plan)),
      pace_(plan_.rate, [queue = plan_.queue](SavePace::Clock::time_point when) { return queue->WaitUntil(when); }) {
  part_of_.resize(env.shards);
  for (const uint32_t shard : plan_.shards) {
    part_of_[shard] = parts_.size();
    Part& part = parts_.emplace_back();
    part.shard = shard;
    part.budget = plan_.progress->budgets[shard];
  }
}

SaveRun::~SaveRun() = default;

absl::Status SaveRun::Execute() {
  if (rdb()) {
    if (absl::Status status = BeginRdb(); !status.ok()) {
      if (plan_.begun) plan_.begun(status);
      return status;
    }
  } else {
    BeginRewrite();
  }
  Pump();
  ReviveLogs();
  absl::Status result;
  for (const Part& part : parts_) {
    if (result.ok() && !part.status.ok()) result = OfShard(part.shard, part.status);
  }
  if (plan_.queue->interrupted() && !result.ok()) result = absl::CancelledError("cancelled");
  if (rdb() && result.ok()) {
    result = FinishRdb();
    if (!result.ok()) rdb_output_->file.Remove();
  }
  if (plan_.first) {
    if (result.ok() && plan_.queue->interrupted()) result = absl::CancelledError("cancelled");
    if (result.ok()) result = env_.logs->TakePlace();
    result.ok() ? ListPresentSnapshot() : DetachLogs();
  }
  return result;
}

// ---- Beginning -----------------------------------------------------------------------------------------------------

void SaveRun::StartSnapshot(Part& part) {
  ++open_;
  ++waiting_;
  part.open = true;
  SaverLogs* const logs = plan_.first ? env_.logs : nullptr;
  env_.run_on_shard(part.shard,
                    [queue = plan_.queue, budget = part.budget, logs, place_of = env_.place_of](Shard& shard) {
                      const auto before = [logs, &shard] {
                        // Nothing comes between: what the snapshot does not hold, the log does.
                        if (logs != nullptr) logs->Attach(&shard);
                      };
                      const auto tell = [queue, place_of, &shard](absl::StatusOr<SnapshotStart> start) {
                        SaveQueue::Begun begun;
                        begun.used_bytes = shard.used_bytes();
                        begun.changes = shard.effect_log().changes();
                        begun.status = start.status();
                        if (start.ok()) begun.start = *std::move(start);
                        begun.time = WallClock();
                        if (place_of) begun.place = place_of(shard);
                        if (const RecordLog* const log = RecordLog::Of(shard.log())) {
                          begun.dependencies = log->dependencies();
                          begun.follows = log->follows();
                        }
                        queue->Tell(shard.index(), std::move(begun));
                      };
                      shard.snapshots().Queue({.budget = budget, .sink = queue}, tell, before);
                    });
}

// ---- What the shards say -------------------------------------------------------------------------------------------

void SaveRun::Pump() {
  while (open_ > 0) {
    while (plan_.step && plan_.queue->empty()) plan_.step();
    SaveQueue::Event event = plan_.queue->Next();
    if (event.kind == SaveQueue::Event::Kind::kInterrupt) {
      FailAll(absl::CancelledError("cancelled"));
      continue;
    }
    Part& part = parts_[part_of_[event.shard]];
    switch (event.kind) {
      case SaveQueue::Event::Kind::kBegun:
        OnBegun(part, std::move(event.begun));
        break;
      case SaveQueue::Event::Kind::kChunk:
        OnChunk(part, std::move(event.chunk));
        break;
      case SaveQueue::Event::Kind::kEnd:
        OnEnd(part, event.status);
        break;
      case SaveQueue::Event::Kind::kInterrupt:
        break;
    }
  }
}

void SaveRun::OnBegun(Part& part, SaveQueue::Begun begun) {
  if (--waiting_ == 0) no_units_.reset();
  used_bytes_ += begun.used_bytes;
  changes_ += begun.changes;
  if (begun.status.ok()) {
    part.start = std::move(begun.start);
    if (plan_.without_keys) part.start->databases.clear();
    part.time = begun.time;
    part.place = begun.place;
    part.follows = begun.follows;
    part.dependencies = std::move(begun.dependencies);
    for (const SnapshotStart::Db& db : part.start->databases) plan_.progress->keys_total += db.keys;
    any_begun_ = any_begun_ || part.status.ok();
  } else {
    Close(part);
    // A full synchronization says nothing about the disk, so it must not make the node refuse writes.
    const bool loading = rdb() && absl::IsFailedPrecondition(begun.status);
    Fail(part, loading ? absl::CancelledError(begun.status.message()) : begun.status);
  }
  // An RDB has one head for all; each base has its own.
  if (rdb() && waiting_ == 0 && parts_[0].status.ok()) {
    absl::Status status = CheckUnits();
    if (status.ok()) status = Head(*rdb_output_, nullptr);
    if (!status.ok()) FailAll(status);
  } else if (!rdb() && part.status.ok()) {
    if (absl::Status status = Head(*part.output, &part); !status.ok()) Fail(part, status);
  }
  // The reply to BGSAVE must not wait until the early chunks are on disk.
  if (waiting_ == 0) TellBegun();
  if (!rdb()) {
    EncodeEarly(part);
  } else if (waiting_ == 0) {
    for (Part& p : parts_) EncodeEarly(p);
  }
}

void SaveRun::EncodeEarly(Part& part) {
  std::vector<std::unique_ptr<SnapshotChunk>> early;
  early.swap(part.early);
  for (std::unique_ptr<SnapshotChunk>& chunk : early) {
    if (part.status.ok()) Encode(part, *chunk);
    chunk.reset();
  }
}

void SaveRun::TellBegun() {
  if (std::exchange(told_begun_, true) || !plan_.begun) return;
  const bool together = rdb() || plan_.first;
  const bool all_ok = std::all_of(parts_.begin(), parts_.end(), [](const Part& part) { return part.status.ok(); });
  if (any_begun_ && (!together || all_ok)) return plan_.begun(absl::OkStatus());
  for (const Part& part : parts_) {
    if (!part.status.ok()) return plan_.begun(OfShard(part.shard, part.status));
  }
}

void SaveRun::OnChunk(Part& part, std::unique_ptr<SnapshotChunk> chunk) {
  const uint64_t unwritten = plan_.progress->unwritten();
  if (unwritten > plan_.progress->peak.load(std::memory_order_relaxed)) {
    plan_.progress->peak.store(unwritten, std::memory_order_relaxed);
  }
  if (!part.status.ok() || plan_.without_keys) return;
  if (rdb() ? waiting_ > 0 : !part.start.has_value()) {
    part.early.push_back(std::move(chunk));
    return;
  }
  Encode(part, *chunk);
}

void SaveRun::OnEnd(Part& part, const absl::Status& status) {
  Close(part);
  if (part.status.ok() && !status.ok()) return Fail(part, status);
  if (part.status.ok() && !rdb()) {
    if (absl::Status finished = FinishRewrite(part); !finished.ok()) Fail(part, finished);
  }
}

// ---- Writing -------------------------------------------------------------------------------------------------------

SaveRun::Output& SaveRun::output_of(Part& part) { return rdb() ? *rdb_output_ : *part.output; }

absl::Status SaveRun::Head(Output& output, const Part* part) {
  RdbEncoder& encoder = output.encoder;
  if (!plan_.head.empty()) {
    encoder.BeginAs(plan_.head);
  } else {
    encoder.Begin(part != nullptr ? part->start->timed_fields
                                  : std::ranges::any_of(parts_, [](const Part& p) { return p.start->timed_fields; }));
  }
  encoder.Aux("redis-ver", plan_.options.redis_version);
  encoder.Aux("redis-bits", std::to_string(sizeof(void*) * 8));
  encoder.Aux("ctime", std::to_string(WallClock() / 1000));
  encoder.Aux("used-mem", std::to_string(used_bytes_));
  encoder.Aux("aof-base", part != nullptr ? "1" : "0");
  std::map<uint32_t, SnapshotStart::Db> databases;
  const auto count = [&databases](const Part& p) {
    for (const SnapshotStart::Db& db : p.start->databases) {
      SnapshotStart::Db& sum = databases.try_emplace(db.db, SnapshotStart::Db{db.db, 0, 0}).first->second;
      sum.keys += db.keys;
      sum.expiring += db.expiring;
    }
  };
  if (part != nullptr) {
    WriteBaseHead({.shard = part->shard,
                   .shard_count = env_.shards,
                   .lsn = part->start->lsn,
                   .time = part->time,
                   .history = env_.logs->HistoryUpTo(part->shard, part->start->lsn),
                   .dependencies = part->dependencies},
                  &encoder);
    if (const auto& positions = part->start->standby_positions) encoder.Aux(kStandbyField, positions->Encode());
    if (!part->start->transactions.empty()) encoder.Aux(kTransactionField, part->start->transactions);
    count(*part);
  } else {
    for (const Part& p : parts_) {
      if (p.place.aof.has_value()) WriteLogPlace(p.shard, env_.shards, *p.place.aof, &encoder);
      // Valkey's format omits the producers of streams, so the file is not an exact copy.
      // Nor has it any transaction notes, so without an AOF, a replica must get those by a full synchronization.
      const bool loses_notes = !p.start->transactions.empty() && (!p.place.aof.has_value() || p.place.aof->ended);
      if (p.place.replication.has_value() && !plan_.options.valkey && !loses_notes) {
        WriteSavedPosition(p.shard, env_.shards, *p.place.replication, &encoder);
      }
      count(p);
    }
  }
  for (const Part& p : parts_) {
    if (part != nullptr && part != &p) continue;
    if (plan_.check_definitions != nullptr) {
      if (absl::Status status = plan_.check_definitions(p.start->definitions); !status.ok()) return status;
    }
    encoder.AddDefinitions(p.start->definitions);
  }
  for (const auto& [index, db] : databases) encoder.SizeHint(db.db, db.keys, db.expiring);
  return output.file.WriteSome();
}

void SaveRun::Encode(Part& part, SnapshotChunk& chunk) {
  Output& output = output_of(part);
  absl::Status status;
  // A large value is written as it is encoded.
  output.encoder.set_drain([&] {
    if (status.ok()) status = output.file.WriteSome();
    if (!status.ok()) output.file.buffer()->clear();
    return status.ok();
  });
  chunk.ForEachOnce([&](const RdbItem& item) {
    if (status.ok() && plan_.check) status = plan_.check(item);
    if (!status.ok()) return;
    output.encoder.Add(item);
    if (!status.ok()) return;
    status = output.file.WriteSome();
  });
  output.encoder.set_drain(nullptr);
  plan_.progress->keys_done += chunk.keys();
  plan_.progress->bytes_written += output.NewBytes();
  if (!status.ok()) Fail(part, status);
}

// ---- Failing -------------------------------------------------------------------------------------------------------

void SaveRun::Fail(Part& part, const absl::Status& status) {
  FailPart(part, status);
  if (rdb() || plan_.first) FailAll(status);
}

void SaveRun::FailAll(const absl::Status& status) {
  for (Part& part : parts_) FailPart(part, status);
  if (rdb_output_ != nullptr) rdb_output_->file.Remove();
}

void SaveRun::FailPart(Part& part, const absl::Status& status) {
  if (part.done) return;
  if (part.status.ok()) part.status = status;
  part.early.clear();
  if (part.output != nullptr) {
    part.output->file.Remove();
    part.output.reset();
  }
  if (part.open && !std::exchange(part.cancelled, true)) {
    env_.run_on_shard(part.shard, [queue = plan_.queue](Shard& shard) { shard.snapshots().CancelFor(queue.get()); });
  }
}

void SaveRun::Close(Part& part) {
  if (std::exchange(part.open, false)) --open_;
}

}  // namespace skein::storage

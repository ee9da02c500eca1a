#include "node/migration/importer.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <thread>

#include "bus/state/slots.h"
#include "node/migration/function_copy.h"
#include "node/migration/loop_migration.h"
#include "node/migration/messages.h"
#include "node/migration/step.h"
#include "storage/base/address_space.h"
#include "storage/base/copy_once.h"
#include "storage/base/kill_point.h"

namespace skein::node {
namespace {

// Less than the source waits during the cutover, so that it learns the reason.
constexpr int64_t kCutoverReplicaMs = 1800;

}  // namespace

Importer::Importer(MigrationWorker* worker, SlotFlow* flow, MemoryGuard* guard)
    : worker_(*worker),
      flow_(*flow),
      guard_(*guard),
      job_(worker->board().JobOf(*worker->task())),
      slots_(bus::ToSet(job_.slots)),
      slot_count_(static_cast<uint32_t>(slots_.count())) {}

absl::Status Importer::Run() {
  constexpr int64_t kAwaitEndMs = 5000;
  absl::Status status = Begin();
  // Clients can fill this node while the job waits, and the keys that have arrived cannot be evicted.
  worker_.set_wait_check([this] { return CheckRoom(Outstanding()); });
  if (status.ok()) status = Follow();
  worker_.set_wait_check(nullptr);
  worker_.board().Reserve(*worker_.task(), 0);
  const bool acknowledged = status.ok();
  if (acknowledged) {
    storage::KillPoint("migrate.said-so");
    worker_.ExchangeTimeout(kAwaitEndMs);
    status = flow_.Expect(SlotFlow::Frame::kEnd);
  }
  // The bus refuses it only when it has too much to do.
  const auto doubt = [this] { return worker_.Tell({bus::TransferStep::kDoubt, job_.name}).ok(); };
  while (!doubt() && !worker_.node().stopping()) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  if (!acknowledged) return status;

  const auto owned = [this] { return worker_.board().topology()->Owns(job_.slots.front().first); };
  const auto decided = [&] {
    return owned() ||
           worker_.StageOf(job_.name).value_or(bus::TransferStage::kLeftOver) == bus::TransferStage::kLeftOver;
  };
  SKEIN_STEP(worker_.Until(decided, "", MigrationWorker::kForEver));
  if (!owned())
    return status.ok() ? absl::AbortedError("the cutover was interrupted: CLUSTER SHARDS shows the owner of the slots")
                       : status;
  storage::KillPoint("migrate.taken");
  return absl::OkStatus();
}

absl::Status Importer::Begin() {
  SKEIN_STEP(worker_.Enter(MigrationState::kConnecting));
  const int64_t usual = worker_.patience().timeout_ms;
  if (!flow_.open()) {
    SKEIN_STEP(flow_.Dial({SlotFlowRequest::Kind::kExport, job_.name, job_.target_id, job_.source_id, job_.slots}));
    worker_.ExchangeTimeout(MigrationWorker::kForEver);  // the source may have other jobs first
  }
  std::string functions;
  SKEIN_STEP(flow_.Expect(SlotFlow::Frame::kBegin, &functions));
  worker_.ExchangeTimeout(usual);
  SKEIN_STEP(TakeFunctions(worker_, functions));
  storage::KillPoint("migrate.functions-taken");
  SKEIN_STEP(indexing_.Begin());
  SKEIN_STEP(Expect());
  worker_.PinTerm();
  storage::KillPoint("migrate.expected");
  SKEIN_STEP(worker_.Empty(job_.slots));
  SKEIN_STEP(CountFlushes(&flushes_));
  SKEIN_STEP(worker_.Enter(MigrationState::kSnapshot));
  uint8_t level = storage::kEffectLevel;
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard) {
    SKEIN_STEP(worker_.OnShard(shard, [&level](const MigrationParts&, ShardHost& host) {
      level = std::min(level, host.shard()->effect_log().level());
      MemoryLimit::Publish(host);
      return absl::OkStatus();
    }));
  }
  std::string reply(1, static_cast<char>(level));
  const ConfigPtr config = worker_.node().config();
  const bus::TopologyPtr topology = worker_.board().topology();
  const ReplicaLimits replicas = guard_.members().OfReplicas(*topology, 0);
  const bool limited = config->maxmemory != 0 || replicas.maxmemory != 0 || replicas.unknown != nullptr;
  const int flags =
      (config->access_rule().evicts_by_use ? SlotFlow::kWantsUseHints : 0) | (limited ? SlotFlow::kWantsSize : 0);
  if (flags != 0) reply += static_cast<char>(flags);
  return flow_.Send(SlotFlow::Frame::kOk, reply);
}

absl::Status Importer::Expect() {
  // Less than the source's patience, so that it learns the reason.
  const int64_t ms = worker_.patience().timeout_ms / 3;
  SKEIN_STEP(worker_.Retry(
      [this] {
        // Once the slots are expected, their keys are deleted even if the job fails.
        SKEIN_STEP(worker_.Vacate(job_.slots));
        return worker_.Tell({bus::TransferStep::kExpect, job_.name, job_.source_id, job_.slots});
      },
      ms));
  return worker_.Until(
      [this] { return worker_.board().topology()->transfers_committed; },
      "the target, or a majority of the primaries, has not saved the migration in its cluster configuration", ms);
}

absl::Status Importer::Follow() {
  using Frame = SlotFlow::Frame;
  std::string payload;
  for (Frame type{}; type != Frame::kLast;) {
    if (payload.capacity() > storage::kLeastReleased) std::string().swap(payload);
    SKEIN_STEP(flow_.Receive(&type, &payload));
    if (type == Frame::kEffects || type == Frame::kUrgentEffects) {
      SKEIN_STEP(Apply(payload, type == Frame::kUrgentEffects));
      continue;
    }
    if (type == Frame::kUseHints) {
      SKEIN_STEP(ApplyHints(payload));
      continue;
    }
    if (type == Frame::kSize) {
      SKEIN_STEP(Admit(payload));
      continue;
    }
    if (type == Frame::kPrepare) {
      SKEIN_STEP(Prepare(payload));
    } else if (type != Frame::kSync && type != Frame::kLast) {
      return absl::DataLossError("unexpected frame");
    }
    SKEIN_STEP(Secure(type == Frame::kLast ? kCutoverReplicaMs : ReplicaTimeoutMs()));
    SKEIN_STEP(worker_.Retry([this] { return CheckRoom(Outstanding()); }));
    if (type == Frame::kLast) {
      SKEIN_STEP(worker_.Enter(MigrationState::kHandingOver));
      storage::KillPoint("migrate.has-all");
    }
    SKEIN_STEP(flow_.Send(Frame::kOk));
  }
  return absl::OkStatus();
}

absl::Status Importer::Admit(std::string_view size) {
  const absl::StatusOr<uint64_t> bytes = SlotFlow::DecodeSize(size);
  SKEIN_STEP(bytes.status());
  expected_ = *bytes;
  has_keys_ = has_keys_ || expected_ != 0;
  const uint64_t others = worker_.board().Reserve(*worker_.task(), expected_);
  SKEIN_STEP(worker_.Retry([&] { return CheckRoom(expected_ + others); }));
  return flow_.Send(SlotFlow::Frame::kOk);
}

absl::Status Importer::CheckRoom(const MigrationParts& parts, uint64_t bytes) {
  return guard_.Check(*parts.home->topology(), parts.loop->config(), {job_.source_id, slot_count_, bytes});
}

absl::Status Importer::CheckRoom(uint64_t bytes) {
  if (!has_keys_) return absl::OkStatus();
  return worker_.OnShard(0, [&](const MigrationParts& parts, ShardHost&) { return CheckRoom(parts, bytes); });
}

uint64_t Importer::Outstanding() const { return expected_ - std::min(expected_, indexing_.growth()); }

absl::Status Importer::AwaitReplicaLimits() {
  const auto known = [this] {
    const bus::TopologyPtr topology = worker_.board().topology();
    const bus::TopologyNode* const unknown = guard_.members().OfReplicas(*topology, 0).unknown;
    if (unknown == nullptr) return absl::OkStatus();
    return absl::UnavailableError("replica " + AddressText(*unknown) + " has not reported its maxmemory on the bus");
  };
  return has_keys_ ? worker_.Retry(known, ReplicaTimeoutMs()) : absl::OkStatus();
}

absl::Status Importer::Apply(std::string_view body, bool urgent) {
  has_keys_ = true;
  uint64_t unapplied = body.size();
  const ConfigPtr config = worker_.node().config();
  SKEIN_STEP(effects_.Read(body, slots_, config->cluster_databases, config->databases));
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard) {
    size_t next = effects_.NextOf(shard, worker_.shards(), 0);
    const MigrationWorker::ShardStep slice = [&](const MigrationParts& parts, ShardHost& host) {
      SKEIN_STEP(CheckRoom(parts, std::max(Outstanding(), unapplied)));
      SKEIN_STEP(storage::CheckAllocation(storage::kCopiesOfWrite * unapplied));
      // This evicts only where the guard has allowed it.
      if (!parts.memory->HasRoom(host)) {
        return absl::ResourceExhaustedError("the target " + std::string(kNoRoom) +
                                            ", and nothing to evict. Raise maxmemory");
      }
      if (!urgent && parts.memory->AwaitsFreeing(host))
        return absl::UnavailableError("the target is waiting for memory to be freed (mem_not_counted_for_evict)");
      if (worker_.node().shards().indexes().any_overloaded())
        return absl::UnavailableError("the target's search indexes are overloaded (search_indexing_backlog in INFO)");
      const uint64_t before = host.shard()->memory().live;
      absl::Status status = effects_.ApplyTo(*host.shard(), &next, urgent ? MigrationPace::kMostKeys : worker_.slice());
      const uint64_t grown = std::max(host.shard()->memory().live, before) - before;
      expected_ -= std::min(expected_, grown);
      unapplied -= std::min(unapplied, grown);
      MemoryLimit::Publish(host);
      return status;
    };
    while (next < effects_.size()) {
      SKEIN_STEP(worker_.Write(shard, slice));
      if (!urgent) worker_.Rest();
    }
  }
  worker_.board().Count(*worker_.task(), body.size());
  worker_.board().Reserve(*worker_.task(), Outstanding());
  storage::KillPoint("migrate.piece-taken");
  return urgent ? absl::OkStatus() : indexing_.Pace();
}

absl::Status Importer::ApplyHints(std::string_view hints) {
  const MigrationWorker::ShardStep apply = [hints](const MigrationParts& parts, ShardHost& host) {
    return host.shard()->access().ApplyHints(hints, parts.loop->now_unix_ms())
               ? absl::OkStatus()
               : absl::DataLossError("malformed use hints");
  };
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard) SKEIN_STEP(worker_.OnShard(shard, apply));
  return absl::OkStatus();
}

absl::Status Importer::Prepare(std::string_view functions) {
  SKEIN_STEP(worker_.Enter(MigrationState::kStreaming));
  expected_ = 0;
  worker_.board().Reserve(*worker_.task(), 0);
  SKEIN_STEP(TakeFunctions(worker_, functions));
  SKEIN_STEP(indexing_.PrepareCutover());
  // The source has had these keys on its disk for long, whatever appendfsync says.
  SKEIN_STEP(
      worker_.AwaitLogs(MigrationWorker::Safety::kDurable, MigrationWorker::Replicas::kElectable, ReplicaTimeoutMs()));
  SKEIN_STEP(AwaitReplicaLimits());
  SKEIN_STEP(Expect());
  storage::KillPoint("migrate.prepared");
  return absl::OkStatus();
}

// Less than the source's patience, so that it learns the reason.
int64_t Importer::ReplicaTimeoutMs() const { return worker_.patience().timeout_ms * 3 / 4; }

absl::Status Importer::Secure(int64_t timeout_ms) {
  SKEIN_STEP(
      worker_.AwaitLogs(MigrationWorker::Safety::kReplicated, MigrationWorker::Replicas::kElectable, timeout_ms));
  uint64_t flushes = 0;
  SKEIN_STEP(CountFlushes(&flushes));
  return flushes == flushes_ ? absl::OkStatus() : absl::AbortedError("the keys of the target have been flushed");
}

absl::Status Importer::CountFlushes(uint64_t* flushes) {
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard) {
    SKEIN_STEP(worker_.OnShard(shard, [flushes](const MigrationParts&, ShardHost& host) {
      *flushes += host.shard()->flushes();
      // The source may have run its part already, so the flush would delete keys that were written after it.
      return host.shard()->transactions().HasPreparedFlush() ? absl::AbortedError("the target is being flushed")
                                                             : absl::OkStatus();
    }));
  }
  return absl::OkStatus();
}

}  // namespace skein::node

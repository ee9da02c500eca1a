#include "node/migration/exporter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "bus/state/slots.h"
#include "node/migration/function_copy.h"
#include "node/migration/loop_migration.h"
#include "node/migration/memory_guard.h"
#include "node/migration/step.h"
#include "node/migration/target_access.h"
#include "node/migration/transaction_check.h"
#include "node/replication/loop_replication.h"
#include "node/util/clock.h"
#include "storage/base/copy_once.h"
#include "storage/base/kill_point.h"
#include "storage/shard/slot_export.h"

namespace skein::node {
namespace {

constexpr size_t kUsualFrame = size_t{16} << 10;
// With so many unsent changes the target is falling behind.
constexpr size_t kUrgentBytes = size_t{1} << 20;
// Of a large value: what may wait in the target's memory for its disk and its replicas.
constexpr size_t kMostUnconfirmedBytes = size_t{16} << 20;
// The target may need longer than repl-timeout to index all that the socket buffers can hold.
constexpr size_t kMostUnindexedBytes = size_t{256} << 10;
// How long commands wait for any one step of the hand-over.
constexpr int64_t kFrozenStepMs = 2000;

}  // namespace

Exporter::Exporter(MigrationWorker* worker, SlotFlow* flow, uint64_t bytes_per_second)
    : worker_(*worker),
      flow_(*flow),
      bytes_per_second_(bytes_per_second),
      job_(worker->board().JobOf(*worker->task())),
      slots_(std::make_shared<const storage::SlotSet>(bus::ToSet(job_.slots))) {}

absl::Status Exporter::Run() {
  JobBoard& board = worker_.board();
  absl::Status status = worker_.Until([&] { return board.HasTurn(*worker_.task()); }, "", MigrationWorker::kForEver);
  if (status.ok()) {
    status = Transfer();
    worker_.node().OnAllLoops([](LoopReplication& loop) {
      for (ShardHost* host : loop.home().hosts()) {
        host->shard()->migration().set_export(nullptr);
        host->state().key_lock_waits.Drain(nullptr);
      }
      loop.home().FreezeSlots(nullptr);
    });
    worker_.node().loops().NotifyProgress();
    if (frozen_ms_ != 0) board.SetPause(*worker_.task(), ReadMonoMs() - frozen_ms_);
  }
  board.EndTurn(*worker_.task());
  return status.ok() ? AwaitOutcome() : status;
}

absl::Status Exporter::Transfer() {
  SKEIN_STEP(worker_.Enter(MigrationState::kConnecting));
  if (job_.automatic) SKEIN_STEP(CheckTargetAccess(worker_, job_.target_id));
  if (!flow_.open())
    SKEIN_STEP(flow_.Dial({SlotFlowRequest::Kind::kImport, job_.name, job_.source_id, job_.target_id, job_.slots}));
  std::string level;
  SKEIN_STEP(flow_.Send(SlotFlow::Frame::kBegin, FunctionsPayload(worker_)));
  SKEIN_STEP(flow_.Expect(SlotFlow::Frame::kOk, &level));
  if (level.empty()) return absl::DataLossError("the target has not stated its record level");
  sends_hints_ = level.size() > 1 && (level[1] & SlotFlow::kWantsUseHints) != 0;
  storage::KillPoint("migrate.accepted");
  worker_.PinTerm();
  if (level.size() > 1 && (level[1] & SlotFlow::kWantsSize) != 0) SKEIN_STEP(AnnounceSize());
  SKEIN_STEP(BeginScans(static_cast<uint8_t>(level[0])));
  SKEIN_STEP(worker_.Enter(MigrationState::kSnapshot));
  SKEIN_STEP(SendKeys());
  SKEIN_STEP(worker_.Enter(MigrationState::kStreaming));
  SKEIN_STEP(CatchUp());
  storage::KillPoint("migrate.caught-up");
  SKEIN_STEP(worker_.Enter(MigrationState::kHandingOver));
  return HandOver();
}

absl::Status Exporter::AnnounceSize() {
  const absl::StatusOr<uint64_t> bytes = MeasureSlots(worker_, *slots_);
  SKEIN_STEP(bytes.status());
  return flow_.Ask(SlotFlow::Frame::kSize, SlotFlow::EncodeSize(*bytes));
}

absl::Status Exporter::BeginScans(uint8_t level) {
  static constexpr uint64_t kWithoutLimit = uint64_t{1} << 30;
  const bus::TopologyPtr topology = worker_.board().topology();
  const bus::TopologyNode* const target = FindMember(*topology, job_.target_id);
  if (target == nullptr) return absl::NotFoundError("the target has left the cluster");
  const MigrationWorker::ShardStep begin = [this, target, level](const MigrationParts& parts, ShardHost& host) {
    if (parts.home->gate().guard.catching_up || host.loading())
      return absl::UnavailableError("this node's data is not complete yet");
    const uint64_t limit = parts.loop->config().output_replica.hard;
    host.shard()->migration().set_export(
        std::make_shared<storage::SlotExport>(*slots_, limit != 0 ? limit : kWithoutLimit, target->databases, level));
    for (const std::string& note : host.shard()->standby_positions().Describe(*slots_)) {
      // A writable cluster has only seals, and each storage shard keeps its own.
      if (parts.home->gate().standby.read_only()) host.shard()->migration().running_export()->AddStandbyNote(note);
    }
    return host.shard()->migration().running_export()->CheckLevel(host.shard()->keyspace());
  };
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard)
    SKEIN_STEP(worker_.Retry([&] { return worker_.OnShard(shard, begin); }));
  return absl::OkStatus();
}

absl::Status Exporter::Collect(uint32_t shard, size_t keys, bool* scanned) {
  if (worker_.task()->cancelled().load()) return absl::CancelledError("cancelled");
  absl::StatusOr<std::vector<storage::SlotExport::Piece>> pieces;
  std::vector<std::string> hints;
  SKEIN_STEP(worker_.OnShard(shard, [&](const MigrationParts&, ShardHost& host) {
    storage::SlotExport* const running = host.shard()->migration().running_export();
    if (running == nullptr) return absl::AbortedError("this node's data set has been replaced");
    pieces = running->Take(host.shard()->keyspace(), host.shard()->access(), keys);
    hints = running->hints().Take();
    if (scanned != nullptr) *scanned &= running->scanned();
    return pieces.status();
  }));
  uint64_t changes = 0;
  for (const storage::SlotExport::Piece& piece : *pieces) changes += piece.effects.size();
  worker_.board().SetUnsent(*worker_.task(), changes);
  urgent_ = keys == 0 || changes >= kUrgentBytes;
  for (const storage::SlotExport::Piece& piece : *pieces) {
    size_t before = body_.size(), unconfirmed = 0;
    absl::Status sent;
    const absl::Status encoded = storage::EncodePiece(piece, &body_, [&] {
      key_bytes_ += body_.size() - std::exchange(before, 0);
      unconfirmed += body_.size();
      if (sent.ok()) sent = Flush();
      if (sent.ok() && unconfirmed >= kMostUnconfirmedBytes) {
        sent = flow_.Ask(SlotFlow::Frame::kSync);
        unconfirmed = 0;
      }
      body_.clear();
    });
    SKEIN_STEP(sent);
    SKEIN_STEP(encoded);
    key_bytes_ += body_.size() - before - piece.effects.size();
    if (body_.size() >= kUsualFrame) SKEIN_STEP(Flush());
  }
  for (const std::string& batch : hints) {
    if (sends_hints_) hints_ += batch;
    if (hints_.size() >= kUsualFrame) SKEIN_STEP(FlushWithHints());
  }
  return absl::OkStatus();
}

absl::Status Exporter::Flush() {
  if (body_.empty()) return absl::OkStatus();
  SKEIN_STEP(flow_.Send(urgent_ ? SlotFlow::Frame::kUrgentEffects : SlotFlow::Frame::kEffects, body_));
  worker_.board().Count(*worker_.task(), body_.size());
  if (body_.capacity() > storage::kLeastReleased) std::string().swap(body_);
  body_.clear();
  storage::KillPoint("migrate.piece-sent");
  return absl::OkStatus();
}

absl::Status Exporter::FlushWithHints() {
  SKEIN_STEP(Flush());
  return hints_.empty() ? absl::OkStatus() : flow_.Send(SlotFlow::Frame::kUseHints, std::exchange(hints_, {}));
}

absl::Status Exporter::SendChanges() {
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard) SKEIN_STEP(Collect(shard, 0));
  return FlushWithHints();
}

absl::Status Exporter::SendKeys() {
  constexpr int64_t kLongestRestMs = 100;
  const int64_t since_ms = ReadMonoMs();
  const auto within_budget = [&] {
    return bytes_per_second_ == 0 ||
           key_bytes_ * 1000 / bytes_per_second_ <= static_cast<uint64_t>(ReadMonoMs() - since_ms);
  };
  uint64_t synced_bytes = 0;
  for (bool scanned = false; !scanned;) {
    scanned = true;
    for (uint32_t shard = 0; shard < worker_.shards(); ++shard) {
      SKEIN_STEP(Collect(shard, worker_.slice(), &scanned));
      worker_.Rest();
    }
    if (key_bytes_ - synced_bytes >= kMostUnindexedBytes && worker_.node().shards().indexes().counted_bytes() != 0) {
      SKEIN_STEP(flow_.Ask(SlotFlow::Frame::kSync));
      synced_bytes = key_bytes_;
    }
    // Changes do not count, and go on meanwhile.
    while (!worker_.Until(within_budget, "", kLongestRestMs).ok()) {
      SKEIN_STEP(SendChanges());
      SKEIN_STEP(flow_.Ask(SlotFlow::Frame::kSync));
    }
  }
  return absl::OkStatus();
}

// Does beforehand all that may take long. What is left for the freeze is what clients write during the last round.
absl::Status Exporter::CatchUp() {
  constexpr int kMostRounds = 16;
  constexpr int64_t kQuickRoundMs = 3;
  SKEIN_STEP(SendChanges());
  SKEIN_STEP(flow_.Ask(SlotFlow::Frame::kPrepare, FunctionsPayload(worker_)));
  SKEIN_STEP(worker_.Retry([this] { return Tell(bus::TransferStep::kMayGive); }));
  SKEIN_STEP(AwaitTransactions());
  for (int round = 0; round < kMostRounds; ++round) {
    const int64_t since_ms = ReadMonoMs();
    SKEIN_STEP(SendChanges());
    SKEIN_STEP(worker_.AwaitLogs(MigrationWorker::Safety::kCommitted));
    SKEIN_STEP(flow_.Ask(SlotFlow::Frame::kSync));
    if (ReadMonoMs() - since_ms <= kQuickRoundMs) break;
  }
  return absl::OkStatus();
}

// Other commands continue meanwhile.
absl::Status Exporter::AwaitTransactions() {
  const bool last = worker_.board().topology()->me().slot_count == slots_->count();
  const MigrationWorker::ShardStep drain = [this, last](const MigrationParts&, ShardHost& host) {
    host.state().key_lock_waits.Drain(slots_);
    return CheckTransactionsAllowHandOver(host.shard()->transactions(), *slots_, /*with_keys=*/true, last);
  };
  // The first pass stops new transactions on all storage shards.
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard) worker_.OnShard(shard, drain).IgnoreError();
  for (uint32_t shard = 0; shard < worker_.shards(); ++shard)
    SKEIN_STEP(worker_.Retry([&] { return worker_.OnShard(shard, drain); }));
  return absl::OkStatus();
}

absl::Status Exporter::HandOver() {
  const int64_t limit_ms = worker_.node().config()->cluster_slot_migration_write_pause_timeout;
  worker_.ExchangeTimeout(std::min(kFrozenStepMs, limit_ms));
  frozen_ms_ = ReadMonoMs();
  // What is asked of a loop from here on stands behind this in its mailbox.
  for (uint32_t i = 0; i < worker_.node().loop_count(); ++i) {
    worker_.node().Post(i, [slots = slots_](LoopReplication& loop) { loop.home().FreezeSlots(slots); });
  }
  SKEIN_STEP(SendChanges());
  storage::KillPoint("migrate.frozen");
  SKEIN_STEP(flow_.Send(SlotFlow::Frame::kLast));
  // Replies that still waited for a replica would become errors with this node's last slot.
  SKEIN_STEP(worker_.AwaitLogs(MigrationWorker::Safety::kCommitted));
  SKEIN_STEP(flow_.Expect(SlotFlow::Frame::kOk));
  storage::KillPoint("migrate.acknowledged");
  if (ReadMonoMs() - frozen_ms_ >= limit_ms)
    return absl::DeadlineExceededError("the pause has exceeded cluster-slot-migration-write-pause-timeout");
  SKEIN_STEP(Tell(bus::TransferStep::kGive));
  storage::KillPoint("migrate.given");
  // The rest is the engines' business. If they take long, clients are told to try again.
  const auto moved = [this] { return !StillGiven() || !worker_.board().topology()->Owns(job_.slots.front().first); };
  worker_.Until(moved, "").IgnoreError();
  return absl::OkStatus();
}

absl::Status Exporter::AwaitOutcome() {
  flow_.Send(SlotFlow::Frame::kEnd).IgnoreError();
  SKEIN_STEP(worker_.Until([this] { return !StillGiven(); }, "", MigrationWorker::kForEver));
  storage::KillPoint("migrate.lost");
  const bus::TopologyPtr topology = worker_.board().topology();
  const bus::NodeIndex owner = topology->owner[job_.slots.front().first];
  if (owner == bus::kNobody || topology->nodes[owner].shard_id() == topology->me().shard_id()) {
    return absl::AbortedError("the cutover was interrupted: CLUSTER SHARDS shows the owner of the slots");
  }
  // Whoever sees the success may count on the memory being free, unless deleting is held up.
  constexpr int64_t kSweepMs = 30000;
  worker_.Until([this] { return !worker_.StageOf(job_.name).has_value(); }, "", kSweepMs).IgnoreError();
  return absl::OkStatus();
}

absl::Status Exporter::Tell(bus::TransferStep step) {
  return worker_.Tell({step, job_.name, job_.target_id, job_.slots});
}

bool Exporter::StillGiven() const { return worker_.StageOf(job_.name) == bus::TransferStage::kGiven; }

}  // namespace skein::node

#include "node/migration/worker.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "bus/state/slots.h"
#include "fmt/format.h"
#include "node/api/refusals.h"
#include "node/config/check.h"
#include "node/migration/loop_migration.h"
#include "node/migration/replica_check.h"
#include "node/migration/step.h"
#include "node/replication/host.h"
#include "node/replication/loop_replication.h"
#include "node/util/clock.h"
#include "storage/base/kill_point.h"
#include "storage/shard/key_effects.h"

namespace skein::node {
namespace {

absl::Status ReplicaIsBehind(const bus::TopologyNode& replica) {
  return absl::UnavailableError(fmt::format(
      "replica {} ({}:{}) has not caught up: bring it back, or remove it with CLUSTER FORGET, and try again",
      replica.id(), replica.ip(), replica.client_port(/*tls=*/false)));
}

}  // namespace

MigrationWorker::MigrationWorker(ReplicationHost* node, const PerLoop<LoopMigration>* loops, JobBoard* board,
                                 JobBoard::TaskPtr task)
    : node_(node),
      loops_(loops),
      board_(board),
      task_(std::move(task)),
      shards_(node->shard_count()),
      timeout_ms_(int64_t{node->config()->repl_timeout} * 1000) {}

absl::Status MigrationWorker::Enter(MigrationState state) {
  return board_->SetState(*task_, state) ? absl::OkStatus() : absl::CancelledError("cancelled");
}

void MigrationWorker::PinTerm() { term_ = board_->topology()->quorum.term; }

absl::Status MigrationWorker::CheckTerm(const bus::Topology* topology) const {
  if (!term_.has_value() || topology == nullptr) return absl::OkStatus();
  const bus::QuorumStatus& quorum = topology->quorum;
  if (quorum.term == *term_ && quorum.governed == (*term_ != 0 && quorum.leading)) return absl::OkStatus();
  return absl::AbortedError("the primary of this shard or its write-commit mode has changed during the migration");
}

absl::Status MigrationWorker::Retry(const std::function<absl::Status()>& attempt, std::optional<int64_t> timeout_ms) {
  // Logs, acknowledgements and topologies have no signal in common. Looking adds a sixteenth to a wait.
  constexpr int64_t kLeastNanos = 100'000, kMostNanos = 20'000'000;
  constexpr int64_t kCheckAfterNanos = 10'000'000, kReportAfterNanos = 1'000'000'000;
  const int64_t since = ReadClockNanos(CLOCK_MONOTONIC);
  int64_t waited = 0;
  const absl::Cleanup end_report = [&] {
    if (waited >= kReportAfterNanos) board_->SetWaiting(*task_, "");
  };
  while (!task_->cancelled().load()) {
    absl::Status status = attempt();
    if (!absl::IsUnavailable(status)) return status;
    waited = ReadClockNanos(CLOCK_MONOTONIC) - since;
    if (waited >= kReportAfterNanos) board_->SetWaiting(*task_, TextOf(status));
    if (waited >= kCheckAfterNanos && wait_check_) {
      if (absl::Status check = wait_check_(); !check.ok() && !absl::IsUnavailable(check)) return check;
    }
    if (waited / 1'000'000 >= timeout_ms.value_or(timeout_ms_)) return absl::DeadlineExceededError(status.message());
    std::this_thread::sleep_for(std::chrono::nanoseconds(std::clamp(waited / 16, kLeastNanos, kMostNanos)));
  }
  return absl::CancelledError("cancelled");
}

absl::Status MigrationWorker::Until(const std::function<bool()>& done, std::string_view otherwise,
                                    std::optional<int64_t> timeout_ms) {
  const absl::Status not_yet = absl::UnavailableError(std::string(otherwise));
  return Retry([&] { return done() ? absl::OkStatus() : not_yet; }, timeout_ms);
}

absl::Status MigrationWorker::OnShard(uint32_t shard, const ShardStep& step) {
  const int64_t posted = ReadClockNanos(CLOCK_MONOTONIC);
  const auto run = [&](LoopMigration& home) {
    const MigrationParts& parts = home.parts();
    if (node_->shard_count() != shards_) return absl::AbortedError("this node's data set has been replaced");
    ShardHost& host = node_->shards().at(shard);
    pace_.Note(ReadClockNanos(CLOCK_MONOTONIC) - posted, parts.loop->now_mono_ms() - host.state().last_command_ms);
    return step(parts, host);
  };
  return loops_->Ask(node_->LoopOf(shard), run).get();
}

absl::Status MigrationWorker::Write(uint32_t shard, const ShardStep& step) {
  const ShardStep bracket = [this, &step](const MigrationParts& parts, ShardHost& host) {
    SKEIN_STEP(CheckTerm(parts.home->topology()));
    const WriteGate& gate = parts.home->gate();
    if (gate.starting || !gate.is_primary() || gate.guard.catching_up || parts.loop->paused()) {
      return absl::UnavailableError("the node does not accept writes");
    }
    SKEIN_STEP(parts.executor->MayWrite(host));
    host.shard()->Begin(parts.loop->now_unix_ms());
    absl::Status status = step(parts, host);
    host.shard()->End();
    return status;
  };
  return Retry([&] { return OnShard(shard, bracket); });
}

void MigrationWorker::Rest() const {
  if (pace_.rests()) std::this_thread::sleep_for(std::chrono::microseconds(1));  // and the timer's slack of 50
}

absl::Status MigrationWorker::AwaitLogs(Safety safety, Replicas replicas, std::optional<int64_t> timeout_ms,
                                        std::optional<uint32_t> only_shard) {
  const uint32_t first = only_shard.value_or(0), last = only_shard.value_or(shards_ - 1);
  std::vector<storage::Lsn> ends(shards_);
  const ShardStep ask = [&](const MigrationParts&, ShardHost& host) {
    if (host.log() == nullptr) return absl::OkStatus();
    const storage::Lsn end = ends[host.index] = host.log()->end();
    if (safety == Safety::kDurable) host.log()->AskSync(end);
    if (safety >= Safety::kReplicated)
      node_->flows_of(host.home).AskReplicas(host.index, end, safety == Safety::kDurable ? end : 0);
    return absl::OkStatus();
  };
  const ShardStep look = [&](const MigrationParts& parts, ShardHost& host) {
    SKEIN_STEP(CheckTerm(parts.home->topology()));
    if (const storage::Log* log = host.log(); log != nullptr && parts.commits->gating()) {
      if (absl::Status room = log->MayWrite(); absl::IsFailedPrecondition(room)) return room;
      const storage::Lsn end = ends[host.index];
      const bool syncs = safety == Safety::kDurable && parts.commits->logged();
      if (parts.commits->Committed(host.index, *log) < end || (syncs && log->durable() < end)) {
        return absl::UnavailableError("the log has not reached its commit point");
      }
    }
    return absl::OkStatus();
  };
  const ShardStep replicated = [&](const MigrationParts& parts, ShardHost&) {
    SKEIN_STEP(CheckTerm(parts.home->topology()));
    const bool electable = replicas == Replicas::kElectable;
    // The commit point includes only in-sync copies, and the source is about to delete all of its own.
    if (electable && parts.home->routing().governed()) {
      const bool skips_unpromoted = ModeOf(parts.loop->config()).unattended;
      if (const bus::TopologyNode* missing = FindReplicaNotInSync(*parts.home->topology(), skips_unpromoted))
        return ReplicaIsBehind(*missing);
      if (parts.home->topology()->quorum.good_replicas < MinReplicas(parts.loop->config())) {
        return absl::UnavailableError("the target has fewer in-sync replicas than min-replicas-to-write");
      }
    }
    const ReplicaGoal goal{ends, safety == Safety::kDurable, electable, replicas == Replicas::kInSync};
    const bus::TopologyNode* const behind =
        FindLaggingReplica(*parts.home->topology(), node_->shards().acks().Look(), goal);
    return behind == nullptr ? absl::OkStatus() : ReplicaIsBehind(*behind);
  };
  for (uint32_t shard = first; shard <= last; ++shard) SKEIN_STEP(OnShard(shard, ask));
  // Replicas first: with write-commit replica, the commit point would wait for them too, without naming one.
  if (safety >= Safety::kReplicated) SKEIN_STEP(Retry([&] { return OnShard(first, replicated); }, timeout_ms));
  for (uint32_t shard = first; shard <= last; ++shard) SKEIN_STEP(Retry([&] { return OnShard(shard, look); }));
  return absl::OkStatus();
}

absl::Status MigrationWorker::Vacate(const std::vector<bus::SlotRange>& slots) {
  const ShardStep vacate = [this, set = bus::ToSet(slots)](const MigrationParts&, ShardHost& host) {
    return (*loops_)[host.home].sweeper().Vacate(set);
  };
  absl::Status status;
  LoopSet asked = 0;
  for (uint32_t shard = 0; shard < shards_; ++shard) {
    const LoopSet home = LoopBit(node_->LoopOf(shard));
    if ((asked & home) == 0) status.Update(OnShard(shard, vacate));
    asked |= home;
  }
  return status;
}

absl::Status MigrationWorker::Empty(const std::vector<bus::SlotRange>& slots) {
  const bus::SlotSet set = bus::ToSet(slots);
  for (uint32_t shard = 0; shard < shards_; ++shard) {
    uint32_t db = 0, slot = shard;
    bool done = false;
    const ShardStep some = [&](const MigrationParts&, ShardHost& host) {
      storage::Shard& data = *host.shard();
      for (uint64_t deleted = 0; !done && deleted < slice();) {
        const auto one = static_cast<uint16_t>(slot);
        const uint64_t before = data.KeyCount(db);
        const bool more = set[one] && data.migration().pinned_slots().IsHidden(one) &&
                          storage::DeleteInSlot(data.context(), db, one, MigrationPace::kLeastKeys / 2);
        deleted += before - data.KeyCount(db);
        if (!more) slot += shards_;
        if (slot < bus::kSlots && before != 0) continue;
        slot = shard;
        db = storage::NextDatabase(db);
        done = db == data.databases();
      }
      return absl::OkStatus();
    };
    while (!done) {
      SKEIN_STEP(Write(shard, some));
      Rest();
      if (!done) storage::KillPoint("migrate.sweeping");
    }
  }
  return absl::OkStatus();
}

bus::OperatorReply MigrationWorker::Submit(const bus::OperatorCommand& command) {
  auto result = std::make_shared<std::promise<bus::OperatorReply>>();
  std::future<bus::OperatorReply> future = result->get_future();
  node_->bus()->Submit(command, [result](bus::OperatorReply reply) { result->set_value(std::move(reply)); });
  return future.get();
}

absl::Status MigrationWorker::Tell(bus::TransferCommand command) {
  command.term = term_.value_or(0);
  const bus::OperatorReply reply = Submit(command);
  if (reply.kind != bus::OperatorReply::Kind::kError) return absl::OkStatus();
  const std::string why = reply.text.substr(reply.text.find(' ') + 1);
  return reply.text.starts_with("TRYAGAIN") ? absl::UnavailableError(why) : absl::FailedPreconditionError(why);
}

std::optional<bus::TransferStage> MigrationWorker::StageOf(std::string_view name) const {
  const bus::TopologyPtr topology = board_->topology();
  const auto found = std::ranges::find(topology->transfers, name, &bus::SlotTransfer::id);
  if (!topology->me().primary || found == topology->transfers.end()) return std::nullopt;
  return found->stage;
}

}  // namespace skein::node

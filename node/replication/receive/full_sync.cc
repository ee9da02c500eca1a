#include "node/replication/receive/full_sync.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/util/clock.h"
#include "storage/base/kill_point.h"
#include "storage/follow/flows.h"
#include "storage/follow/snapshot_intake.h"
#include "storage/log/record_log.h"

namespace skein::node {

struct FullSync::Part {
  Part(Offer what, uint32_t count, uint32_t on_loop, std::function<void()> on_room)
      : offer(std::move(what)), shards(count), loop(on_loop), intake(std::move(on_room)) {}

  const Offer offer;
  const uint32_t shards, loop;
  storage::SnapshotIntake intake;
  // With FullSync's lock.
  std::optional<int64_t> arrived_ms;
  std::shared_ptr<storage::StagedLoad> staged;  // once it has been verified
  uint32_t stream_db = 0;
  storage::SkipLog skipped;
  std::optional<absl::Status> outcome;
};

// ---- One snapshot

FullSync::Transfer::Transfer(FullSync* sync, std::shared_ptr<Part> part) : sync_(sync), part_(std::move(part)) {}

FullSync::Transfer::~Transfer() {
  const storage::MutexLock lock(&sync_->mutex_);
  if (!sync_->arrived()) sync_->End(*part_, absl::CancelledError("cancelled"));
}

void FullSync::Transfer::Feed(std::string_view bytes) {
  FlowStatus* const status = sync_->copy_->flow_status(part_->offer.shape ? 0 : part_->offer.shard);
  status->synced_bytes.fetch_add(bytes.size(), std::memory_order_relaxed);
  status->sync_io_ms.store(ReadMonoMs(), std::memory_order_relaxed);
  part_->intake.Feed(std::string(bytes));
  storage::KillPoint("follow.base-piece");
}

bool FullSync::Transfer::full() const { return part_->intake.full(); }

void FullSync::Transfer::Finish() {
  storage::KillPoint("follow.base-fed");
  const storage::MutexLock lock(&sync_->mutex_);
  part_->arrived_ms = ReadMonoMs();
  part_->intake.Finish();
  sync_->Advance();
}

std::optional<absl::Status> FullSync::Transfer::outcome() const {
  const storage::MutexLock lock(&sync_->mutex_);
  return part_->outcome;
}

uint32_t FullSync::Transfer::stream_db() const {
  const storage::MutexLock lock(&sync_->mutex_);
  return part_->stream_db;
}

storage::SkipLog FullSync::Transfer::TakeSkipped() {
  const storage::MutexLock lock(&sync_->mutex_);
  return std::move(part_->skipped);
}

Staging FullSync::StagingOf(uint32_t shard, const std::optional<role::Source>& source, std::string_view run_id) {
  const bool fetches = source.has_value();
  if (!fetches) fallback_.OnOffer(run_id);
  const ConfigPtr config = node_->config();
  const OriginBoard& origins = copy_->origins();
  const bool stranger = !origins.Of(shard).known() || origins.foreign(shard);
  return ChooseStaging({.diskless_load = config->repl_diskless_load,
                        .has_keys = origins.has_keys(),
                        .whole = copy_->flow_status(shard)->whole.load(),
                        .lacks_shard_data = fetches || (config->cluster_enabled && stranger),
                        .appendonly = config->appendonly,
                        .shortage = fallback_.shortage(),
                        .may_be_last_copy = fetches || origins.refusing(),
                        .abandonable = fetches && source->abandonable});
}

absl::StatusOr<std::unique_ptr<FullSync::Transfer>> FullSync::Begin(LoopReplication& loop, const Offer& offer) {
  storage::StagedLoad::Options options{
      .data = node_->data_control().Options(loop.config()),
      .shard = offer.shard,
      .plain = offer.plain,
      .in_memory = offer.staging == Staging::kMemory || offer.staging == Staging::kFlushFirst,
      .verify_only = offer.staging == Staging::kVerifyOnly};
  options.data.shards = offer.shape ? offer.shape->shards : node_->shard_count();
  options.data.databases = offer.shape ? offer.shape->databases : node_->data().databases();
  const auto part =
      std::make_shared<Part>(offer, options.data.shards, loop.index(), [this, index = loop.index()] { Wake(index); });
  FlowStatus* const status = copy_->flow_status(offer.shape ? 0 : offer.shard);
  {
    const storage::MutexLock lock(&mutex_);
    if (!arrived()) DropOthers(offer.origin.run_id);
    const bool fits = parts_.empty() || parts_.begin()->second->offer.shape == offer.shape;
    if (stopped_ || arrived() || !fits || parts_.contains(offer.shard)) {
      return absl::UnavailableError("the previous full synchronization has not ended");
    }
    absl::Status started = threads_.Run(part->shards, "reload-" + std::to_string(offer.shard),
                                        [this, part, options] { Stage(part, options); });
    if (!started.ok()) return started;
    // The parts of a data set of another shape share one counter, and begin in any order.
    if (!offer.shape || parts_.empty()) status->synced_bytes.store(0);
    parts_[offer.shard] = part;
    phase_.store(FullSyncPhase::kReceiving);
  }
  auto transfer = std::make_unique<Transfer>(this, part);
  if (offer.staging == Staging::kFlushFirst) {
    LOG_IF(WARNING, fallback_.shortage() == Shortage::kVerified)
        << "shard " << offer.shard
        << ": deleting the old keys first, because neither dir nor memory can hold a second copy";
    ShardHost& host = node_->shards().at(offer.shard);
    const ShardGuard guard(loop.locks(), &host, ShardGuard::Mode::kWait);
    if (!guard) return absl::UnavailableError("the storage shard is busy");
    if (absl::Status status = node_->data().flows()->Discard(host.shard()); !status.ok()) return status;
    OnShardChanged(*host.shard());
  }
  status->sync_io_ms.store(loop.now_mono_ms());
  status->sync_since_ms.store(loop.now_unix_ms());
  storage::KillPoint("follow.base-begun");
  return transfer;
}

void FullSync::Stage(const std::shared_ptr<Part>& part, const storage::StagedLoad::Options& options) {
  const auto staged = std::make_shared<storage::StagedLoad>(options);
  const ConfigPtr config = node_->config();
  MemoryWatch memory(fallback_.WatchesMemory(part->offer.staging, *config));
  const absl::Status status = staged->Read([&](char* out, size_t size) -> absl::StatusOr<size_t> {
    if (absl::Status left = memory.Check(); !left.ok()) return left;
    return part->intake.Read(out, memory.Limit(size));
  });
  if (status.ok()) storage::KillPoint("reload.base-synced");
  {
    const storage::MutexLock lock(&mutex_);
    if (part->outcome) return;
    // The others go too: they may hold the disk space that this one lacked.
    if (!status.ok()) return EndAll(fallback_.OnFailure(status, part->offer.staging, *config));
    part->staged = staged;
    part->stream_db = staged->stream_db();
    part->skipped = staged->TakeSkipped();
    Advance();
  }
  // Holds on to it, so that no loop has to free its keys or its file.
  part->intake.AwaitClose();
}

void FullSync::Wake(uint32_t loop) const {
  node_->Post(loop, [](LoopReplication& flows) { flows.OnProgress(); });
}

void FullSync::End(Part& part, const absl::Status& outcome) {
  if (part.outcome) return;
  part.outcome = outcome;
  part.staged.reset();
  part.intake.Close();
  if (!stopped_) Wake(part.loop);
  parts_.erase(parts_.find(part.offer.shard));
  if (!parts_.empty()) return;
  phase_.store(FullSyncPhase::kNone);
  needed_.clear();
  awaited_.clear();
  for (auto& [shard, end] : buffered_) end = 0;
}

// ---- All of them

void FullSync::EndAll(const absl::Status& outcome) {
  while (!parts_.empty()) End(*parts_.begin()->second, outcome);
}

void FullSync::DropOthers(const std::string& run_id) {
  if (parts_.empty() || parts_.begin()->second->offer.origin.run_id == run_id) return;
  EndAll(absl::AbortedError("the primary has restarted"));
}

void FullSync::SetContinuing(uint32_t shard, const std::optional<std::string>& run_id) {
  const storage::MutexLock lock(&mutex_);
  continuing_.erase(shard);
  if (!run_id) return;
  continuing_[shard] = *run_id;
  if (!arrived()) DropOthers(*run_id);
  Advance();
}

void FullSync::Advance() {
  if (phase() == FullSyncPhase::kReceiving) {
    const Part& first = *parts_.begin()->second;
    for (uint32_t shard = 0; shard < first.shards; ++shard) {
      const auto part = parts_.find(shard);
      const auto source = continuing_.find(shard);
      const bool continues =
          !first.offer.shape && source != continuing_.end() && source->second == first.offer.origin.run_id;
      if (part != parts_.end() ? !part->second->arrived_ms : !continues) return;
    }
    phase_.store(FullSyncPhase::kVerifying);
  }
  if (AllStaged()) node_->Post(0, [this](LoopReplication&) { Commit(); });
}

bool FullSync::AllStaged() const {
  return phase() == FullSyncPhase::kVerifying &&
         std::ranges::all_of(parts_, [](const auto& part) { return part.second->staged != nullptr; });
}

void FullSync::Cancel() {
  const storage::MutexLock lock(&mutex_);
  if (phase() != FullSyncPhase::kLoading) EndAll(absl::CancelledError("the node no longer follows this primary"));
  fallback_.Reset();
}

void FullSync::Stop() {
  {
    const storage::MutexLock lock(&mutex_);
    stopped_ = true;
    EndAll(absl::CancelledError("the node is stopping"));
  }
  threads_.Join();
}

bool FullSync::excludes_flows() const {
  const storage::MutexLock lock(&mutex_);
  return arrived() || (!parts_.empty() && parts_.begin()->second->offer.shape);
}

bool FullSync::loads_aside() const {
  const storage::MutexLock lock(&mutex_);
  return std::ranges::any_of(parts_, [](const auto& part) { return part.second->offer.staging == Staging::kMemory; });
}

// ---- Units

void FullSync::SetStreaming(uint32_t shard, bool streaming) {
  const storage::MutexLock lock(&mutex_);
  buffered_.erase(shard);
  if (streaming) buffered_[shard] = 0;
  if (AllStaged()) Advance();
}

std::optional<storage::Lsn> FullSync::AwaitedRecord(uint32_t shard) const {
  if (phase() != FullSyncPhase::kVerifying) return std::nullopt;
  const storage::MutexLock lock(&mutex_);
  const auto found = awaited_.find(shard);
  return found == awaited_.end() ? std::nullopt : std::optional(found->second);
}

void FullSync::NoteBuffered(uint32_t shard, storage::Lsn end, const storage::UnitParts& dependencies) {
  const storage::MutexLock lock(&mutex_);
  if (!AllStaged()) return;
  buffered_[shard] = std::max(buffered_[shard], end);
  Await(dependencies);
  Advance();
}

void FullSync::Await(const storage::UnitParts& dependencies) {
  for (const storage::UnitPart& part : dependencies) {
    if (part.shard < node_->shard_count() && needed_[part.shard].lsn <= part.lsn) needed_[part.shard] = part;
  }
}

storage::PartState FullSync::StateOf(const storage::UnitPart& part) const {
  if (const auto snapshot = parts_.find(part.shard); snapshot != parts_.end()) {
    const storage::BaseHead& head = snapshot->second->staged->head();
    return storage::StateOfPart(part, head.history, head.lsn);
  }
  const storage::RecordLog* const log = storage::RecordLog::Of(node_->shards().at(part.shard).current_log());
  return log == nullptr ? storage::PartState::kUnknown : log->StateOf(part);
}

bool FullSync::CheckDependencies() {
  const bool first = needed_.empty();
  for (const auto& [shard, part] : parts_) {
    // There is no old data to keep, or no records follow the snapshots.
    if (part->offer.staging == Staging::kFlushFirst || part->offer.shape) return true;
    Await(part->staged->head().dependencies);
  }
  awaited_.clear();
  for (const auto& [shard, part] : needed_) {
    const storage::PartState state = StateOf(part);
    if (state == storage::PartState::kPresent) continue;
    const auto flow = buffered_.find(shard);
    if (flow == buffered_.end()) {
      EndAll(absl::AbortedError("a snapshot contains part of a transaction whose rest has not arrived"));
      return false;
    }
    // A part that the source itself has lost is not waited for.
    if (state != storage::PartState::kLost && flow->second <= part.lsn) awaited_[shard] = part.lsn;
  }
  LOG_IF(INFO, first && !awaited_.empty()) << "the snapshots wait for the other parts of their transactions";
  return awaited_.empty();
}

// ---- Installing

void FullSync::Commit() {
  if (!role_->get()->accepts_snapshots()) return Cancel();
  std::optional<DataShape> shape;
  {
    const storage::MutexLock lock(&mutex_);
    if (!AllStaged()) return;
    const auto dropped = [](const auto& part) { return part.second->offer.staging == Staging::kVerifyOnly; };
    if (std::ranges::any_of(parts_, dropped)) return EndAll(fallback_.OnVerified());
    if (!CheckDependencies()) return;
    phase_.store(FullSyncPhase::kLoading);
    shape = parts_.begin()->second->offer.shape;
  }
  storage::KillPoint("reload.all-staged");
  LOG(INFO) << "the primary's snapshots have arrived and are verified; loading them";
  if (!shape) return Install();
  if (!events_->OnOtherShapeStaged(*shape)) OnInstalled(absl::UnavailableError("the data set cannot be exchanged now"));
}

void FullSync::OnReshaped(const absl::Status& status) {
  if (phase() == FullSyncPhase::kLoading) status.ok() ? Install() : OnInstalled(status);
}

void FullSync::Install() {
  std::vector<std::shared_ptr<storage::StagedLoad>> staged;
  std::map<uint32_t, DataOrigin> origins;
  {
    const storage::MutexLock lock(&mutex_);
    if (stopped_) return;
    for (const auto& [shard, part] : parts_) {
      staged.push_back(part->staged);
      DataOrigin& origin = origins[shard] = part->offer.origin;
      origin.history = part->staged->head().history;
      origin.changed_ms = part->staged->head().time;
      origin.current_ms = *part->arrived_ms;
    }
  }
  storage::Flows::InstallCallbacks callbacks;
  callbacks.before = [this] { copy_->file_keeper().KeepIfRequested(node_->data_control().Options(*node_->config())); };
  callbacks.changed = [this, origins = std::move(origins)](storage::Shard& shard, bool replaced) {
    if (replaced) {
      copy_->origins().Set(shard.index(), origins.at(shard.index()));
      copy_->origins().NoteKeys(shard);
      LOG(INFO) << "shard " << shard.index() << ": full synchronization done, at LSN " << shard.log()->end();
    }
    OnShardChanged(shard);
  };
  callbacks.done = [this](const absl::Status& status) {
    node_->Post(0, [this, status](LoopReplication&) { OnInstalled(status); });
  };
  node_->data().flows()->Install(staged, std::move(callbacks));
}

void FullSync::OnInstalled(const absl::Status& status) {
  LOG_IF(ERROR, !status.ok() && !absl::IsCancelled(status))
      << "the primary's snapshots cannot be loaded: " << status.message();
  if (status.ok()) storage::KillPoint("follow.base-done");
  const storage::MutexLock lock(&mutex_);
  fallback_.Reset();
  EndAll(status.ok() ? status : absl::AbortedError(status.message()));
}

void FullSync::OnShardChanged(const storage::Shard& shard) const {
  const uint32_t index = shard.index();
  node_->flows_of(node_->LoopOf(index)).OnShardReplaced(node_->shards().at(index));
}

}  // namespace skein::node

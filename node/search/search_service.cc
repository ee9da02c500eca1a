#include "node/search/search_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "glog/logging.h"
#include "node/api/allocation_check.h"
#include "node/api/module_acl.h"
#include "node/config/start.h"
#include "node/runtime/loops.h"
#include "node/search/index_growth.h"
#include "node/shards/eviction_surveys.h"
#include "node/shards/shard_set.h"
#include "node/shards/shard_work.h"
#include "node/util/allocator.h"
#include "node/util/available_cpus.h"
#include "storage/folder/ownership.h"

namespace skein::node {

SearchService::SearchService(const Loops* loops, const ShardSet* shards, Resume resume)
    : loops_(*loops),
      shards_(*shards),
      resume_(std::move(resume)),
      workers_(loops->config()->search_workers != 0 ? loops->config()->search_workers
                                                    : std::clamp(AvailableCpus(), 2u, 16u)),
      environment_{&workers_, &totals_, [loops] { loops->NotifyProgress(); }},
      alterations_(storage::DataFilePath(DataSetOptionsOf(*loops->config()), "search-alterations")) {}

void SearchService::Stop() {
  graphs_.Stop(LoadsDefinitions() ? nullptr : indexes());
  memory_pool_.Stop();
  workers_.Stop();
  alterations_.EndFinished(*indexes());
  updaters_.clear();
}

// Loop 0 is the home of that storage shard, so it needs no lock.
bool SearchService::LoadsDefinitions() const {
  return updaters_.empty() || shards_.at(storage::kLibraryShard).loading();
}

IndexSetPtr SearchService::indexes() const {
  const storage::MutexLock lock(&mutex_);
  return indexes_;
}

void SearchService::Attach(std::span<storage::Shard* const> shards) {
  updaters_.clear();
  OnDefinitions({}, {}, /*loaded=*/true);
  for (storage::Shard* shard : shards) updaters_.push_back(std::make_unique<IndexUpdater>(shard));
  OnDefinitions(shards[storage::kLibraryShard]->index_store().all(), {}, /*loaded=*/true);
  had_indexes_ = false;
  alterations_.Load();
}

void SearchService::OnDefinitions(const storage::IndexDefinitions& definitions, std::string_view changed, bool loaded) {
  const IndexSetPtr before = indexes();
  const auto create = [&](const DefinitionPtr& definition) {
    used_ = true;
    return std::make_shared<LiveIndex>(&environment_, definition, updaters_.size(), loaded);
  };
  const IndexSetPtr after = before->Update(definitions, create, changed);
  after->live().ForEachDifference(before->live(), [&](uint64_t id) {
    if (!after->live().contains(id)) cursors_.With([&](auto& table, int64_t) { table.EraseIndex(id); });
  });
  after->registry().by_id().ForEachDifference(before->registry().by_id(), [&](uint64_t id) {
    const auto *const earlier = before->registry().by_id().Find(id), *const now = after->registry().by_id().Find(id);
    if (!loaded && earlier != nullptr &&
        (now == nullptr || now->definition->fields.size() < earlier->definition->fields.size()))
      alterations_.End(earlier->definition->name);
  });
  const storage::MutexLock lock(&mutex_);
  indexes_ = after;
  for (const auto& updater : updaters_) updater->MarkOutdated();
}

void SearchService::BeginAlteration(const search::Definition& earlier, const search::Definition& altered) {
  alterations_.EndFinished(*indexes());
  alterations_.Begin(earlier, altered);
}

void SearchService::ForEachIndexOf(const ShardWork& work, absl::FunctionRef<void(const LiveIndex&)> visit) const {
  const IndexSetPtr set = indexes();
  const auto examine = [&](const QueuedCall& call) {
    ForEachKey(*call.spec, call.argv, [&](uint32_t position, uint32_t) {
      set->registry().ForEachCovering(call.argv[position],
                                      [&](const search::RegisteredIndex& index) { visit(*set->live().at(index.id)); });
    });
  };
  examine({work.spec, work.argv});
  std::ranges::for_each(work.queued, examine);
}

bool SearchService::HoldsWrite(const ShardWork& work) {
  // A script may write keys that it has not declared.
  bool held = RunsScript(*work.spec) ||
              std::ranges::any_of(work.queued, [](const QueuedCall& call) { return RunsScript(*call.spec); });
  ForEachIndexOf(work, [&held](const LiveIndex& index) { held |= index.overloaded(); });
  return held;
}

absl::Status SearchService::CheckAddressSpaceFor(const ShardWork& work) {
  if (!storage::IsAddressSpaceLimited() || !used()) return absl::OkStatus();
  const uint64_t bytes = std::min<uint64_t>(work.request_bytes(), search::kMaxIndexedBytes);
  const bool writes_documents =
      !work.queued.empty() || (work.spec->acl & (kAclHash | ModuleAcl(storage::ModuleId::kJson))) != 0;
  bool refused = false;
  if (writes_documents && !HasAddressSpaceToIndex(bytes, counted_bytes(), ReusableBytes()))
    ForEachIndexOf(work, [&refused](const LiveIndex&) { refused = true; });
  return refused ? absl::ResourceExhaustedError(AllocationError(AddressSpaceToIndex(bytes, counted_bytes())))
                 : absl::OkStatus();
}

uint64_t SearchService::ReusableBytes() const {
  const uint64_t refillable = refillable_bytes_.load(std::memory_order_relaxed);
  return refillable - std::min(refillable, counted_bytes());
}

uint64_t SearchService::FreeBytes(const Config& config) const {
  const uint64_t limit = config.maxmemory - config.maxmemory / 64;
  return limit == 0 ? UINT64_MAX : limit - std::min(limit, shards_.counted_bytes());
}

// Queued changes have yet to take their memory, so the queues are shorter when little is left.
void SearchService::LimitQueues(const Config& config) {
  constexpr uint64_t kShortestQueue = 64 << 10;
  const uint64_t room =
      std::min(std::max(FreeBytes(config), config.maxmemory / 8), storage::LastMeasuredAddressSpace() / 8);
  environment_.queue_bytes = std::clamp<uint64_t>(room / kLargestIndexGrowth, kShortestQueue, ChangeQueue::kMaxBytes);
  environment_.allowance = ReplicaAllowance(config);
}

bool SearchService::Evicts(const Config& config) const {
  return PolicyCode(config) != 0 && std::ranges::any_of(shards_.hosts(), MayEvict);
}

void SearchService::ReviewDatabase(uint32_t shard, const Routing& routing) {
  if (!routing.is_primary()) alterations_.EndAll();
  if (routing.ServesDatabase(DatabaseOf(shard) ^ storage::kWholeDatabase)) updaters_[shard]->MarkOutdated();
}

IndexUpdater& SearchService::CurrentUpdater(ShardHost& host) {
  IndexUpdater& updater = *updaters_[host.index];
  const uint32_t other = updater.database() ^ storage::kWholeDatabase;
  if (updater.TakeOutdated()) updater.Adopt(indexes());
  if (host.state().gate.routing->ServesDatabase(other)) updater.Follow(other);
  return updater;
}

Backfill::Result SearchService::StepBackfills(ShardHost& host, const Config& config) {
  LimitQueues(config);
  const WriteGate& gate = host.state().gate;
  // Another node may finish these changes. In a cluster, the guard also calls a restarted primary a replica at first.
  const bool replica = config.cluster_enabled ? !gate.routing->is_primary() : gate.guard.replica;
  if (replica || gate.standby.read_only()) alterations_.EndAll();
  const Backfill::Result result =
      CurrentUpdater(host).StepBackfills({.free_bytes = FreeBytes(config),
                                          .limit = config.maxmemory,
                                          .used_bytes = shards_.counted_bytes(),
                                          .evicts = config.maxmemory != 0 && gate.is_primary() && Evicts(config),
                                          .follows = !gate.is_primary(),
                                          .index_bytes = counted_bytes(),
                                          .reusable_bytes = ReusableBytes(),
                                          .queue_bytes = environment_.queue_bytes});
  if (result == Backfill::Result::kPaused && gate.is_primary() && !gate.standby.read_only()) paused_as_primary_ = true;
  if (result != Backfill::Result::kDone) return result;
  alterations_.EndFinished(*indexes());  // The shard's lock keeps queries from using the new fields before this.
  return HasBackfillWork(host.index) ? Backfill::Result::kProgress : result;
}

void SearchService::ResolvePauses(const IndexSet& set, SearchClock::time_point now) {
  const bool may_retract = paused_as_primary_.exchange(false) && now >= next_retraction_;
  std::vector<std::pair<uint64_t, uint64_t>> rebuilds;  // the sizes and IDs of the paused ones
  bool rebuilding = false;
  for (const auto& [id, index] : set.live().List()) {
    const BackfillSummary backfill = index->backfill();
    if (!backfill.running || std::ranges::count(postponed_, id) != 0) continue;
    rebuilding |= backfill.rebuilds;
    if (backfill.paused && backfill.rebuilds) rebuilds.emplace_back(index->counted_bytes(), id);
    if (!backfill.paused || !may_retract || (backfill.complete_fields == 0 && !backfill.rebuilds)) continue;
    const DefinitionPtr& definition = set.registry().by_id().at(id).definition;
    const size_t fields = alterations_.EarlierFields(*definition);
    if (fields == 0) continue;
    next_retraction_ = now + std::chrono::seconds(1);
    retract_(definition, fields);
  }
  // An index that cannot fit must not keep the others from being rebuilt, so the largest one is built last.
  if (rebuilds.size() > 1) {
    set.live().at(postponed_.emplace_back(std::ranges::max(rebuilds).second))->Postpone();
    for (const auto& updater : updaters_) updater->MarkIncomplete();
  } else if (!rebuilding && !postponed_.empty()) {
    if (const LiveIndexPtr* const index = set.live().Find(postponed_.back())) (*index)->Resume();
    postponed_.pop_back();
  }
}

bool SearchService::AwaitsIndexes(bool is_replica) const {
  if (!is_replica && had_indexes_) return false;
  return std::ranges::any_of(indexes()->live().List(), [](const auto& index) {
    const BackfillSummary backfill = index.second->backfill();
    return backfill.rebuilds && !backfill.paused;
  });
}

void SearchService::CatchUp(const Config& config) {
  constexpr uint64_t kSmallDatabase = 1000;
  for (ShardHost* host : shards_.hosts()) {
    CurrentUpdater(*host).PushOpenRecord();
    if (!HasBackfillWork(host->index)) continue;
    const bool small = host->shard()->KeyCount(DatabaseOf(host->index)) * shards_.count() <= kSmallDatabase;
    while (small && StepBackfills(*host, config) == Backfill::Result::kProgress) {
    }
    if (HasBackfillWork(host->index)) loops_.Wake(LoopBit(host->home));
  }
}

bool SearchService::HasUnpushedChanges() const {
  return std::ranges::any_of(updaters_, &IndexUpdater::has_unpushed_changes);
}

void SearchService::Tick() {
  constexpr uint64_t kUsualChangeBytes = 1 << 20;
  const auto now = SearchClock::now();
  const IndexSetPtr set = indexes();
  LimitQueues(*loops_.config());
  const bool short_of_addresses =
      !set->live().empty() && !HasAddressSpaceToIndex(kUsualChangeBytes, counted_bytes(), 0);
  // The other half allows for fragmentation and for the changes that are queued.
  refillable_bytes_ = short_of_addresses ? counted_bytes() + ReadUnusedInSharedArena() / 2 : 0;
  memory_pool_.Tick(now);
  alterations_.EndFinished(*set);
  ResolvePauses(*set, now);
  if (!LoadsDefinitions() && !set->live().empty() && !AwaitsIndexes(/*is_replica=*/false)) had_indexes_ = true;
  for (const auto& [id, index] : set->live().List()) {
    index->Tick(now);
    for (uint32_t shard = 0; shard < updaters_.size() && index->backfill().running; ++shard) {
      if (index->NeedsBackfill(shard)) updaters_[shard]->MarkIncomplete();
    }
  }
  if (!LoadsDefinitions()) graphs_.Tick(set);
  cursors_.With([](auto& table, int64_t now_ms) { table.EraseIdle(now_ms); });
  if (set->live().empty() || now < next_thread_start_) return;
  next_thread_start_ = now + std::chrono::seconds(5);
  const absl::Status started = workers_.Start();
  LOG_IF(WARNING, !started.ok()) << "search queries fail until a thread can be started: " << started.message();
}

SearchFigures SearchService::Figures() {
  const IndexSetPtr set = indexes();
  SearchFigures sum{
      .indexes = set->live().size(), .threads = workers_.threads(), .queries = queries_, .timeouts = timeouts_};
  sum.cursors = cursors_.With([](const auto& table, int64_t) { return table.size(); });
  sum.graph_saves = graphs_.saves();
  sum.failed_graph_saves = graphs_.failed_saves();
  uint64_t scanned = 0, to_scan = 0;
  for (const auto& [id, index] : set->live().List()) {
    const search::reply::IndexInfo info = index->Info();
    sum.documents += info.documents;
    sum.bytes += info.statistics.total_bytes;
    sum.failures += info.statistics.failures.count;
    sum.backlog += info.backlog;
    for (const search::FieldStatistics& field : info.statistics.fields) sum.vector_backlog += field.unlinked_vectors;
    sum.restored_vectors += index->restore_state().restored_vectors;
    sum.backfills_running += info.running_backfills;
    sum.backfills_paused += info.paused_backfills;
    scanned += info.scanned_keys;
    to_scan += info.keys_to_scan;
  }
  if (sum.backfills_running != 0)
    sum.backfill_progress = static_cast<double>(scanned) / static_cast<double>(std::max<uint64_t>(1, to_scan));
  return sum;
}

}  // namespace skein::node

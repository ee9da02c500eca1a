#include "node/search/live_index.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "glog/logging.h"
#include "node/search/index_growth.h"

namespace skein::node {
namespace {

// After a write, the queries that have waited for it may start for this long before the next one.
constexpr std::chrono::milliseconds kQueryWindow(20);
// The shortest and the longest time for which maintenance keeps queries out.
constexpr std::chrono::nanoseconds kShortestMaintenance = std::chrono::microseconds(500);
constexpr std::chrono::nanoseconds kLongestMaintenance = std::chrono::milliseconds(10);
// How long a running query may delay a transaction or script, and how long it may delay writes.
constexpr std::chrono::milliseconds kPatienceOfTransactions(10), kPatienceOfWrites(1000);
// The latter, once a replica has used half of its allowance. At the end of that, its primary's commits would wait.
constexpr std::chrono::milliseconds kPatienceOfCommits(100);

}  // namespace

LiveIndex::LiveIndex(const Environment* environment, const DefinitionPtr& definition, uint32_t shards, bool rebuilds)
    : environment_(*environment),
      writer_(definition),
      definition_(definition),
      backfill_(shards, definition->fields.size(), rebuilds),
      restore_{.awaited = rebuilds},
      statistics_(writer_.index().Statistics()) {}

// ---- Changes

void LiveIndex::Push(const DefinitionPtr& definition, std::span<IndexChange> changes,
                     std::span<const BeforeImage> images) {
  const storage::MutexLock lock(&mutex_);
  if (closed_ || backfill_.postponed()) return;
  queue_.Push(definition, changes);
  for (const BeforeImage& image : images) images_.Add(queue_.last_pushed(), image);
  Settle();
}

ChangeCounts LiveIndex::pending() const {
  const storage::MutexLock lock(&mutex_);
  return queue_.pending();
}

uint64_t LiveIndex::counted_bytes() const {
  const storage::MutexLock lock(&mutex_);
  return counted_bytes_;
}

void LiveIndex::Redefine(const DefinitionPtr& definition) {
  const storage::MutexLock lock(&mutex_);
  if (!search::HaveSameFields(*definition, *definition_)) backfill_.RequireFields(definition->fields.size());
  IndexChange change = definition_ = definition;
  queue_.Push(nullptr, {&change, 1});
  last_outdated_ = jobs_.last_ticket();
  jobs_.RestartAll();
  Settle();
}

void LiveIndex::EraseShard(uint32_t shard, std::shared_ptr<const search::SlotMask> slots) {
  const storage::MutexLock lock(&mutex_);
  backfill_.Invalidate(shard);
  Erase(std::move(slots));
}

void LiveIndex::Postpone() {
  const storage::MutexLock lock(&mutex_);
  backfill_.InvalidateAll();
  backfill_.set_postponed(true);
  Erase(std::make_shared<search::SlotMask>(~search::SlotMask()));
}

void LiveIndex::Resume() {
  const storage::MutexLock lock(&mutex_);
  backfill_.set_postponed(false);
}

void LiveIndex::Invalidate() {
  const storage::MutexLock lock(&mutex_);
  InvalidateLocked();
  Settle();
}

void LiveIndex::InvalidateLocked() {
  backfill_.InvalidateAll();
  jobs_.RestartAll();
}

void LiveIndex::Defer(uint32_t shard) {
  const storage::MutexLock lock(&mutex_);
  backfill_.set_deferred(shard, true);
  jobs_.RestartAll();
  Settle();
}

void LiveIndex::EndDeferral(uint32_t shard) {
  const storage::MutexLock lock(&mutex_);
  backfill_.set_deferred(shard, false);
  if (!backfill_.any_deferred()) {
    turn_ = {jobs_.WaiterTickets(), queue_.last_pushed(), SearchClock::now()};
    jobs_.RestartWaiters();
  }
  Settle();
}

void LiveIndex::Erase(std::shared_ptr<const search::SlotMask> slots) {
  IndexChange change = ErasedSlots{std::move(slots)};
  queue_.Push(nullptr, {&change, 1});
  last_outdated_ = jobs_.last_ticket();
  restore_.awaited = true;
  ++restore_.attempt;
  jobs_.RestartAll();
  Settle();
}

void LiveIndex::Close() {
  const storage::MutexLock lock(&mutex_);
  closed_ = true;
  last_outdated_ = jobs_.last_ticket();
  phase_ = {.needs_maintenance = true};  // The next write frees the content, which would take a loop too long.
  jobs_.RestartAll();
  Settle();
}

size_t LiveIndex::BeginBackfill(uint32_t shard, std::shared_ptr<const BackfillProgress> progress) {
  const storage::MutexLock lock(&mutex_);
  backfill_.Begin(shard, std::move(progress));
  return backfill_.complete_fields(shard);
}

void LiveIndex::EndBackfill(uint32_t shard, const DefinitionPtr& definition) {
  const storage::MutexLock lock(&mutex_);
  if (!search::HaveSameFields(*definition, *definition_)) return;
  backfill_.End(shard);
  restore_.last_batch = queue_.last_pushed();
  if (!backfill_.Summary().running) jobs_.RestartWaiters();
  Settle();
}

BackfillSummary LiveIndex::backfill() const {
  const storage::MutexLock lock(&mutex_);
  return backfill_.Summary();
}

bool LiveIndex::NeedsBackfill(uint32_t shard) const {
  const storage::MutexLock lock(&mutex_);
  return backfill_.wants_scan(shard) && !backfill_.has_begun(shard);
}

bool LiveIndex::WantsBackfill(uint32_t shard) const {
  const storage::MutexLock lock(&mutex_);
  return backfill_.wants_scan(shard);
}

// ---- Scheduling

void LiveIndex::Settle() {
  DCHECK(!jobs_.HasAnyUpTo(last_outdated_)) << "query rule 5: a job outlives the index that it was submitted to";
  PublishLoad();
  if (!task_offered_ && NextTask() != Task::kNone) {
    task_offered_ = true;
    environment_.workers->Submit(SearchWorkers::Kind::kIndexing, [this, alive = shared_from_this()] {
      const storage::MutexLock lock(&mutex_);
      task_offered_ = false;
      RunTask(NextTask());
    });
  }
  if (!job_offered_ && MayStartJob()) {
    job_offered_ = true;
    environment_.workers->Submit(SearchWorkers::Kind::kQuery, [self = shared_from_this()] { self->RunNextJob(); });
  }
}

size_t LiveIndex::QueueLimit() const {
  return environment_.queued_bytes < ChangeQueue::kMaxTotalBytes ? environment_.queue_bytes.load()
                                                                 : ChangeQueue::kLeastBytes;
}

void LiveIndex::PublishLoad() {
  wants_images_.store(jobs_.any_loads_documents(), std::memory_order_relaxed);
  // Memory that is about to be freed does not count. Otherwise eviction would remove keys for it a second time.
  uint64_t bytes = closed_ ? 0 : statistics_.total_bytes - statistics_.reclaimable_bytes;
  if (const uint64_t erased = std::min<uint64_t>(queue_.pending().erased_keys, statistics_.documents); erased != 0)
    bytes -= bytes / statistics_.documents * erased;
  if (bytes != counted_bytes_) environment_.totals->counted_bytes += bytes - std::exchange(counted_bytes_, bytes);

  if (const uint64_t queued = queue_.pending().bytes; queued != queued_bytes_)
    environment_.queued_bytes += queued - std::exchange(queued_bytes_, queued);
  const uint64_t excess = closed_ ? 0 : queue_.excess(environment_.queue_bytes) + images_.excess();
  if (const uint64_t before = std::exchange(excess_bytes_, excess); excess != before) {
    environment_.totals->excess_bytes += excess - before;
    if (excess < before) environment_.on_room();
  }

  const bool defers = backfill_.any_deferred() || (turn_.has_value() && !turn_->tickets.empty());
  const bool full = !closed_ && (queue_.full(QueueLimit()) || images_.full() || defers);
  if (full == overloaded()) return;
  overloaded_.store(full, std::memory_order_relaxed);
  if (full) {
    overloaded_since_ = SearchClock::now();
    ++environment_.totals->overloaded;
  } else {
    --environment_.totals->overloaded;
    environment_.on_room();
  }
}

void LiveIndex::RunUnlocked(absl::FunctionRef<void()> work) {
  Settle();
  mutex_.unlock();
  environment_.workers->Wake();
  work();
  mutex_.lock();
  task_ended_.SignalAll();
}

bool LiveIndex::WantsToWrite() const {
  return queue_.can_apply(jobs_.batch_limit()) || restore_.load != nullptr ||
         (phase_.needs_maintenance && phase_.next_lane == phase_.lanes);
}

LiveIndex::Task LiveIndex::NextTask() const {
  if (images_.HasAnyUpTo(jobs_.oldest_batch())) return Task::kFreeImages;
  if (WantsToWrite() && !writing_ && readers_ == 0) return Task::kWrite;
  if (queue_.can_prepare()) return Task::kPrepare;
  const bool idle = !writing_ && queue_.pending().changes == 0;
  return idle && phase_.next_lane < phase_.lanes ? Task::kPlan : Task::kNone;
}

void LiveIndex::RunTask(Task task) {
  const auto began = SearchClock::now();
  if (task == Task::kWrite) Write();
  if (task == Task::kPlan) Plan();
  if (task == Task::kPrepare) Prepare();
  if (task == Task::kFreeImages) {
    std::vector<BeforeImage> images = images_.TakeSomeUpTo(jobs_.oldest_batch());
    RunUnlocked([&images] { images.clear(); });
  }
  indexing_time_ += SearchClock::now() - began;
  Settle();
}

// Replication and scripts can bring changes for which the system has no memory. The index is then incomplete until a
// new backfill has found room for them.
void LiveIndex::Prepare() {
  ChangeBatch batch = queue_.BeginPreparing();
  const uint64_t needed =
      AddressSpaceToIndex(queue_.pending().bytes - queue_.excess(ChangeQueue::kMaxBytes), statistics_.total_bytes);
  bool skipped = false;
  RunUnlocked([&, closed = closed_] {
    if (closed) return batch.changes.clear();
    skipped = storage::IsAddressSpaceLimited() && !storage::CanMap(needed) && batch.EraseCaptured();
    batch.Prepare();
  });
  queue_.EndPreparing(std::move(batch));
  if (skipped) InvalidateLocked();
}

void LiveIndex::Write() {
  writing_ = true;
  std::vector<ChangeBatch> batches = queue_.BeginApplying(jobs_.batch_limit());
  const Phase ended = std::exchange(phase_, {});
  const bool closed = closed_, maintains = !restore_.awaited;
  GraphLoad* const load = restore_.load;
  Phase next;
  bool complete = true;
  search::IndexStatistics statistics;
  RunUnlocked([&] {
    if (closed) return writer_.Clear();
    writer_.EndRound(ended.plans);
    if (load != nullptr) writer_.Load(load);
    for (ChangeBatch& batch : batches) complete &= writer_.Apply(&batch);
    if (maintains) {
      // Queries scan the vectors that are not linked, so maintenance gets as much time as they have taken.
      const bool idle = batches.empty() && ended.plans.empty();
      if (idle || (ended.needs_maintenance && ended.query_time > kShortestMaintenance))
        writer_.Maintain(std::clamp(ended.query_time, kShortestMaintenance, kLongestMaintenance));
      next.needs_maintenance = writer_.index().NeedsMaintenance();
      // One core is left for clients.
      next.lanes = writer_.BeginRound(std::clamp(environment_.workers->parallel_queries() - 1, 1u, 16u));
    }
    statistics = writer_.index().Statistics();
  });
  writing_ = false;
  queue_.EndApplying(batches);
  if (load != nullptr) restore_.restored_vectors += std::exchange(restore_.load, nullptr)->restored;
  if (closed_) return;
  if (!complete) InvalidateLocked();
  statistics_ = std::move(statistics);
  next.needs_maintenance |= phase_.needs_maintenance;  // EndRestore may have set it meanwhile.
  phase_ = std::move(next);
  phase_.began = SearchClock::now();
  phase_.last_admitted = jobs_.last_ticket();
}

void LiveIndex::Plan() {
  const size_t lane = phase_.next_lane++;
  std::optional<search::VectorLinkPlan> plan;
  ++readers_;
  RunUnlocked([&] { plan = writer_.Plan(lane); });
  --readers_;
  if (plan.has_value()) phase_.plans.push_back(*std::move(plan));
}

// ---- Saved graphs

bool LiveIndex::ReadGraph(search::FieldId field, absl::FunctionRef<void(const search::VectorIndex&)> read) {
  const storage::MutexLock lock(&mutex_);
  if (NextTask() == Task::kWrite) RunTask(Task::kWrite);  // Otherwise a series of reads could keep it out.
  BeginReading();
  const search::VectorIndex* const graph = closed_ ? nullptr : writer_.graph(field);
  RunUnlocked([&] {
    if (graph != nullptr) read(*graph);
  });
  --readers_;
  Settle();
  return graph != nullptr;
}

RestoreState LiveIndex::restore_state() const {
  const storage::MutexLock lock(&mutex_);
  return restore_;
}

std::optional<uint64_t> LiveIndex::ReadyToRestore() const {
  const storage::MutexLock lock(&mutex_);
  const bool ready = restore_.awaited && !backfill_.Summary().running && queue_.last_applied() >= restore_.last_batch;
  return ready ? std::optional(restore_.attempt) : std::nullopt;
}

bool LiveIndex::LoadGraph(uint64_t attempt, GraphLoad* load) {
  const storage::MutexLock lock(&mutex_);
  if (closed_ || attempt != restore_.attempt) return false;
  restore_.load = load;
  while (restore_.load != nullptr) {
    if (writing_ || readers_ != 0) {
      task_ended_.Wait(&mutex_);
    } else {
      RunTask(Task::kWrite);
    }
  }
  return true;
}

void LiveIndex::EndRestore(uint64_t attempt) {
  const storage::MutexLock lock(&mutex_);
  if (attempt != restore_.attempt) return;
  restore_.awaited = false;
  phase_.needs_maintenance = true;
  Settle();
}

// ---- Jobs

LiveIndex::Ticket LiveIndex::Submit(SearchJobPtr job, bool restarted) {
  const storage::MutexLock lock(&mutex_);
  if (job->pinned()) queue_.EndBatch();
  const Ticket ticket = jobs_.Add(std::move(job), queue_.last_pushed());
  if (restarted && turn_.has_value()) turn_->tickets.insert(ticket);
  Settle();
  return ticket;
}

LiveIndex::Ticket LiveIndex::AwaitBackfill(SearchJobPtr job) {
  const storage::MutexLock lock(&mutex_);
  return jobs_.AddWaiter(std::move(job));
}

bool LiveIndex::MayStartJob() const {
  const auto* const next = jobs_.Next();
  if (next == nullptr || next->second.batch > queue_.last_applied()) return false;
  if (jobs_.large() >= environment_.workers->parallel_queries()) return false;
  // During a write, the worker waits for its end, and thus keeps the next write from overtaking the job.
  if (writing_ || !WantsToWrite()) return true;
  return next->first <= phase_.last_admitted && SearchClock::now() < phase_.began + kQueryWindow;
}

void LiveIndex::BeginReading() {
  ++readers_;
  while (writing_) task_ended_.Wait(&mutex_);
}

void LiveIndex::RunNextJob() {
  SearchJobPtr job;
  Ticket ticket = 0;
  {
    const storage::MutexLock lock(&mutex_);
    BeginReading();
    job_offered_ = false;
    if (MayStartJob()) {
      ticket = jobs_.Next()->first;
      job = jobs_.Next()->second.job;
      jobs_.BeginReading(ticket, queue_.last_applied());
      const auto began = SearchClock::now();
      RunUnlocked([&] { job->Read(writer_.index()); });
      phase_.query_time += SearchClock::now() - began;
      jobs_.EndStep(ticket, job->large());
    }
    --readers_;
    task_ended_.SignalAll();
    Settle();
  }
  if (job != nullptr) ComputeAndPassToLoop(ticket, *job);
}

void LiveIndex::ComputeAndPassToLoop(Ticket ticket, SearchJob& job) {
  while (job.next() == SearchJob::Step::kCompute && job.interruption() == SearchJob::Interruption::kNone) {
    environment_.workers->Wake();
    job.Compute();
    const storage::MutexLock lock(&mutex_);
    jobs_.EndStep(ticket, job.large());
  }
  job.PassToLoop();
}

void LiveIndex::Continue(Ticket ticket, SearchJobPtr job) {
  job->PassToWorkers();
  environment_.workers->Submit(SearchWorkers::Kind::kQuery, [self = shared_from_this(), ticket, job = std::move(job)] {
    self->ComputeAndPassToLoop(ticket, *job);
  });
}

void LiveIndex::ReadNow(absl::FunctionRef<void(const search::Index&)> read) {
  const storage::MutexLock lock(&mutex_);
  const auto patience_ends = SearchClock::now() + kPatienceOfTransactions;
  while (queue_.pending().changes != 0) {
    if (const Task task = NextTask(); task != Task::kNone) {
      RunTask(task);
    } else if (SearchClock::now() < patience_ends) {
      task_ended_.WaitUntil(&mutex_, patience_ends);
    } else {
      jobs_.RestartUnstarted();
      jobs_.InterruptIf(SearchJob::Interruption::kRestart, [](const auto& listed) { return listed.reading; });
      DCHECK(jobs_.Next() == nullptr && !jobs_.any_reading()) << "query rule 7: a job keeps a transaction waiting";
      if (NextTask() == Task::kNone) task_ended_.Wait(&mutex_);
    }
  }
  BeginReading();
  DCHECK_EQ(queue_.last_applied(), queue_.last_pushed()) << "query rule 6: a loop reads before its changes are applied";
  RunUnlocked([&] { read(writer_.index()); });
  --readers_;
  Settle();
}

void LiveIndex::RestartUnstartedJobs() {
  const storage::MutexLock lock(&mutex_);
  jobs_.RestartUnstarted();
  Settle();
}

bool LiveIndex::HasUnstartedJobs() const {
  const storage::MutexLock lock(&mutex_);
  return jobs_.Next() != nullptr;
}

BeforeImage LiveIndex::FindImage(Ticket ticket, std::string_view key) const {
  const storage::MutexLock lock(&mutex_);
  const JobList::Listed* const listed = jobs_.Find(ticket);
  return listed == nullptr ? nullptr : images_.Find(key, listed->read_batch);
}

void LiveIndex::Finish(Ticket ticket) {
  const storage::MutexLock lock(&mutex_);
  jobs_.Remove(ticket);
  if (turn_.has_value()) turn_->tickets.erase(ticket);
  Settle();
}

void LiveIndex::Tick(SearchClock::time_point now) {
  const storage::MutexLock lock(&mutex_);
  jobs_.InterruptOverdue(now);
  if (backfill_.Summary().paused) jobs_.RestartWaiters();
  if (turn_.has_value() && queue_.last_applied() < turn_->last_batch) turn_->began = now;
  if (turn_.has_value() && turn_->began < now - kPatienceOfWrites) turn_.reset();
  const bool urgent = environment_.totals->excess_bytes >= environment_.allowance / 2;
  if (const auto long_ago = now - (urgent ? kPatienceOfCommits : kPatienceOfWrites);
      overloaded() && overloaded_since_ < long_ago) {
    const bool blocked = queue_.full(QueueLimit()) && phase_.began < long_ago, retained = images_.full();
    jobs_.InterruptIf(SearchJob::Interruption::kDelaysWrites, [&](const JobList::Listed& listed) {
      return (blocked && listed.reading) || (retained && listed.arrived < long_ago);
    });
    if (jobs_.batch_limit() == queue_.last_applied()) jobs_.RestartUnstarted();
  }
  Settle();
}

search::reply::IndexInfo LiveIndex::Info() const {
  const storage::MutexLock lock(&mutex_);
  const BackfillSummary backfill = backfill_.Summary();
  return {.statistics = statistics_,
          .documents = statistics_.documents,
          .backlog = queue_.pending().changes,
          .running_backfills = backfill.running,
          .paused_backfills = backfill.paused,
          .scanned_keys = backfill.scanned,
          .keys_to_scan = backfill.total,
          .indexing_microseconds = static_cast<uint64_t>(indexing_time_.count()) / 1000,
          .dialect_uses = {dialect_uses_[0], dialect_uses_[1], dialect_uses_[2]}};
}

}  // namespace skein::node

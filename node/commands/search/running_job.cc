#include "node/commands/search/running_job.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "fmt/format.h"
#include "glog/logging.h"
#include "node/api/loop.h"
#include "node/api/refusals.h"
#include "node/api/session.h"
#include "node/shards/shard_set.h"
#include "storage/base/address_space.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {
namespace {

bool HoldsAllShards(const SearchCall& context) {
  return std::ranges::all_of(context.service.shards().hosts(),
                             [&](ShardHost* host) { return host->lock().holder() == context.call.loop->index(); });
}

// Whether the state of a storage shard forbids reads. Admission then refuses the command, so only assertions ask.
bool RefusesReads(const SearchCall& context) {
  return std::ranges::any_of(context.service.shards().hosts(), [](ShardHost* host) {
    const RoleGuard& guard = host->state().gate.guard;
    return guard.catching_up || guard.reshaping || host->loading();
  });
}

class StoredDocuments final : public DocumentSource {
 public:
  // Gives the current values, without a time limit.
  explicit StoredDocuments(const SearchService& service) : service_(service) {}
  // Gives the values that the job has matched, for one time slice.
  StoredDocuments(const SearchService& service, const LiveIndex* index, LiveIndex::Ticket ticket)
      : service_(service), index_(index), ticket_(ticket), end_(SearchClock::now() + std::chrono::microseconds(100)) {}

  const storage::Entry* Find(std::string_view key, uint16_t slot) override {
    DCHECK(has_time_) << "query rule 3: a job copies documents after the end of its slice";
    if (index_ != nullptr) image_ = index_->FindImage(ticket_, key);
    if (image_ != nullptr) return image_.get();
    ShardHost& host = service_.shards().OfSlot(slot);
    return host.shard()->keyspace().db(service_.DatabaseOf(host.index)).Find(storage::Key(key, slot));
  }
  bool HasTime() override { return has_time_ = index_ == nullptr || ++asked_ % 4 != 0 || SearchClock::now() < end_; }

 private:
  const SearchService& service_;
  const LiveIndex* const index_ = nullptr;
  const LiveIndex::Ticket ticket_ = 0;
  const SearchClock::time_point end_;
  size_t asked_ = 0;
  bool has_time_ = false;  // the last answer of HasTime
  BeforeImage image_;
};

class RunningJob final : public SearchContinuation {
 public:
  RunningJob(const SearchCall& context, LiveIndexPtr index, LiveIndex::Ticket ticket, SearchJobPtr job)
      : SearchContinuation(context),
        workers_(context.service.workers()),
        index_(std::move(index)),
        ticket_(ticket),
        job_(std::move(job)) {
    DCHECK(HoldsAllShards(context)) << "query rule 1: a job is submitted without the locks of all storage shards";
    DCHECK(!context.immediate()) << "query rule 6: a transaction or script leaves a continuation";
  }
  ~RunningJob() override {
    index_->Finish(ticket_);
    DiscardJob(workers_, std::move(job_));
  }

  Progress Continue(SearchCall& context) override {
    using enum SearchJob::Interruption;
    DCHECK(HoldsAllShards(context) && !RefusesReads(context))
        << "query rule 4: a command runs again without the checks";
    DCHECK(context.began == began) << "query rule 5: a command loses its original deadline";
    const bool ready = Advance(context);
    // This must follow the loading, because an interrupted job loses the earlier values of its documents.
    const SearchJob::Interruption interruption = job_->interruption();
    if (interruption == kNone && !ready) return Progress::kWaiting;
    if (interruption == kRestart || (interruption == kNone && job_->IsOutdated())) return Progress::kRestart;
    if (interruption == kNone && job_->needs_turn()) return AwaitMemory(context, *job_);
    ReplyWriter* const reply = context.call.reply;
    if (interruption == kNone) job_->Reply(reply);
    if (interruption == kTimeout) reply->Error(TextOf(QueryTimeoutError(context, index_->backfill())));
    if (interruption == kDelaysWrites) {
      context.service.CountTimeout();
      reply->Error("Timeout limit was reached: the query had delayed writes to its index for a second");
    }
    return Progress::kReplied;
  }

 private:
  // Returns whether the job is ready to reply.
  bool Advance(const SearchCall& context) {
    using enum SearchJob::Step;
    if (!job_->with_loop() || job_->interruption() != SearchJob::Interruption::kNone) return false;
    if (job_->next() == kLoad) {
      StoredDocuments documents(context.service, index_.get(), ticket_);
      job_->Load(documents);
    }
    if (job_->next() == kReply) return true;
    job_->next() == kLoad ? job_->PassToLoop() : index_->Continue(ticket_, job_);
    return false;
  }

  SearchWorkers& workers_;
  const LiveIndexPtr index_;
  const LiveIndex::Ticket ticket_;
  SearchJobPtr job_;
};

std::function<void()> WakeFunction(const SearchCall& context) {
  return [&resume = context.service.resume(), loop = context.call.loop->index(),
          client = context.call.caller.client_id] { resume(loop, client); };
}

class MemoryWait final : public SearchContinuation {
 public:
  MemoryWait(const SearchCall& context, SearchClock::time_point deadline)
      : SearchContinuation(context),
        deadline_(deadline),
        turn_(std::make_shared<MemoryPool::Turn>(&context.service.memory_pool(), context.memory_kind(), deadline,
                                                 WakeFunction(context))) {
    if (turn_->granted()) WakeFunction(context)();
  }

  Progress Continue(SearchCall& context) override {
    if (SearchClock::now() >= deadline_) {
      context.service.CountTimeout();
      context.call.reply->Error("Timeout limit was reached: other queries have used all of search-query-memory");
      return Progress::kReplied;
    }
    if (!turn_->granted()) return Progress::kWaiting;
    context.turn = std::move(turn_);
    return Progress::kRestart;
  }

 private:
  const SearchClock::time_point deadline_;
  std::shared_ptr<MemoryPool::Turn> turn_;
};

// Stands for a job that waits for a backfill, so that neither its query nor its turn is kept meanwhile.
class BackfillWait final : public SearchJob {
 public:
  explicit BackfillWait(std::optional<uint64_t> timeout_ms) : SearchJob(Options{}), timeout_ms_(timeout_ms) {}

  std::optional<uint64_t> timeout_ms() const override { return timeout_ms_; }

 private:
  size_t reply_rows() const override { return 0; }
  void Write(search::reply::Sink& /*out*/) override { LOG(FATAL) << "a wait for a backfill ends with a restart"; }

  const std::optional<uint64_t> timeout_ms_;
};

SearchClock::time_point DeadlineAfter(const SearchCall& context, uint64_t timeout_ms) {
  if (timeout_ms == 0 || timeout_ms > UINT32_MAX) return SearchClock::time_point::max();
  return context.began + std::chrono::milliseconds(timeout_ms);
}

SearchClock::time_point DeadlineOfJob(const SearchCall& context, const SearchJob& job) {
  return DeadlineAfter(context, job.timeout_ms().value_or(context.call.config->search_timeout));
}

std::string DescribeBackfill(const BackfillSummary& backfill) {
  if (backfill.deferred) return "the index is catching up with a large transaction or script";
  const uint64_t percent = 100 * backfill.scanned / std::max<uint64_t>(1, backfill.total);
  return fmt::format("the index is being built, and is {}% complete{}", percent,
                     backfill.complete_fields == 0 ? "" : "; a query that names only the earlier fields does not wait");
}

}  // namespace

absl::Status StartJob(SearchCall& context, const LiveIndexPtr& index, SearchJobPtr job, size_t fields) {
  // It is asked twice, because a worker that runs out of memory can make the index incomplete at any time.
  const auto incomplete = [&] { return index->backfill().complete_fields < fields; };
  if (incomplete()) return AwaitBackfill(context, index, std::move(job));
  if (context.immediate()) {
    absl::Status status = RunJobNow(context, *index, *job);
    if (incomplete()) return AwaitBackfill(context, index, std::move(job));
    if (status.ok()) job->Reply(context.call.reply);
    return status;
  }
  if (absl::Status status = context.RequireWorkers(); !status.ok()) return status;
  ScheduleJob(context, *job);
  job->ChargeQuery();
  if (job->needs_turn()) {
    context.client.continuation() = std::make_unique<MemoryWait>(context, job->deadline());
    return absl::OkStatus();
  }
  if (job->failed()) {
    job->Reply(context.call.reply);
    return absl::OkStatus();
  }
  const LiveIndex::Ticket ticket = index->Submit(job, context.restarted);
  if (incomplete()) job->Interrupt(SearchJob::Interruption::kRestart);
  context.client.continuation() = std::make_unique<RunningJob>(context, index, ticket, std::move(job));
  return absl::OkStatus();
}

absl::Status AwaitBackfill(SearchCall& context, const LiveIndexPtr& index, SearchJobPtr job) {
  const BackfillSummary backfill = index->backfill();
  if (backfill.paused) {
    return absl::ResourceExhaustedError(
        fmt::format("OOM The index is incomplete, because its backfill is paused for lack of memory: raise "
                    "maxmemory{}, or drop the index",
                    storage::IsAddressSpaceLimited() ? " or the limit of the address space (ulimit -v or -d)" : ""));
  }
  if (context.immediate())
    return absl::UnavailableError("TRYAGAIN A transaction or script cannot wait: " + DescribeBackfill(backfill));
  job = std::make_shared<BackfillWait>(job->timeout_ms());
  ScheduleJob(context, *job);
  const LiveIndex::Ticket ticket = index->AwaitBackfill(job);
  context.client.continuation() = std::make_unique<RunningJob>(context, index, ticket, std::move(job));
  return absl::OkStatus();
}

absl::Status RunJobNow(SearchCall& context, LiveIndex& index, SearchJob& job) {
  using enum SearchJob::Step;
  job.LeavePool();
  // All clients wait meanwhile, so the request cannot extend the operator's limit.
  job.Schedule(std::min(DeadlineOfJob(context, job), DeadlineAfter(context, context.call.config->search_timeout)),
               nullptr);
  DCHECK(job.next() != kRead || !context.service.HasUnpushedChanges())
      << "query rule 6: a loop reads before it has pushed its changes";
  if (job.next() == kRead) index.ReadNow([&job](const search::Index& content) { job.Read(content); });
  StoredDocuments documents(context.service);
  while (job.next() != kReply) job.next() == kLoad ? job.Load(documents) : job.Compute();
  return job.interruption() == SearchJob::Interruption::kNone ? absl::OkStatus()
                                                              : QueryTimeoutError(context, index.backfill());
}

void ScheduleJob(const SearchCall& context, SearchJob& job) {
  job.set_began(context.began);
  job.Schedule(DeadlineOfJob(context, job), WakeFunction(context));
}

SearchContinuation::Progress AwaitMemory(SearchCall& context, const SearchJob& job) {
  context.successor = std::make_unique<MemoryWait>(context, job.deadline());
  return SearchContinuation::Progress::kWaiting;
}

void DiscardJob(SearchWorkers& workers, SearchJobPtr job) {
  job->Interrupt(SearchJob::Interruption::kAbandoned);
  // The task does nothing but destroy the job.
  if (!job->with_loop() || job->large()) workers.Submit(SearchWorkers::Kind::kIndexing, [job = std::move(job)] {});
}

absl::Status QueryTimeoutError(const SearchCall& context, const BackfillSummary& backfill) {
  context.service.CountTimeout();
  return absl::DeadlineExceededError(
      "Timeout limit was reached: " +
      (backfill.running ? DescribeBackfill(backfill) : "narrow the query, or raise TIMEOUT or search-timeout"));
}

}  // namespace skein::node

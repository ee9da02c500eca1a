#include "node/commands/search/cluster_job.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/refusals.h"
#include "node/commands/search/running_job.h"
#include "storage/search/query/text_statistics.h"

namespace skein::node {
namespace {

class RunningClusterJob final : public SearchContinuation {
 public:
  RunningClusterJob(const SearchCall& context, std::shared_ptr<ClusterJob> job)
      : SearchContinuation(context),
        workers_(context.service.workers()),
        index_(*context.shared->Find(job->question().index)),
        job_(std::move(job)) {}
  ~RunningClusterJob() override {
    if (!replied_) job_->OnAbandoned();
    DiscardJob(workers_, std::move(job_));
  }

  Progress Continue(SearchCall& context) override {
    const bool writes = (context.call.spec->flags & kFlagWrite) != 0;
    const bool changed = HasOtherDefinition(context);
    if (changed && !writes) return Progress::kRestart;
    absl::Status status = changed ? absl::AbortedError("another client has changed the index") : absl::OkStatus();
    while (status.ok()) {
      if (job_->interruption() != SearchJob::Interruption::kNone) {
        status = QueryTimeoutError(context, {});
      } else if (!job_->with_loop() || (job_->next() == SearchJob::Step::kLoad && !Gather(context, writes))) {
        return Progress::kWaiting;
      } else if (job_->needs_turn()) {
        return AwaitMemory(context, *job_);
      } else if (job_->next() == SearchJob::Step::kCompute) {
        status = Compute(context);
      } else if (status = job_->Finish(context); status.ok()) {
        replied_ = job_->delivered();
        return Progress::kReplied;
      }
    }
    constexpr char kPartlyDeleted[] = "INDOUBT Documents may have been deleted, but the index has not been dropped: ";
    context.call.reply->Error(std::string(writes ? kPartlyDeleted : "").append(TextOf(status)));
    return Progress::kReplied;
  }

 private:
  bool HasOtherDefinition(const SearchCall& context) const {
    const auto now = context.shared->Find(index_.definition->name);
    return !now.ok() || now->id != index_.id || now->definition->fields.size() != index_.definition->fields.size();
  }

  // Returns whether the shards have answered.
  bool Gather(const SearchCall& context, bool writes) {
    if (!coverage_.has_value()) {
      const Config& config = *context.call.config;
      const bool evaluates = job_->is_query() && job_->question().phase == ShardRequest::Phase::kAnswer;
      const SearchJob::Options options = context.JobOptions();
      coverage_.emplace(
          job_->question(),
          SlotCoverage::Options{
              .deadline = job_->deadline(),
              .memory = options.memory,
              .uses_replicas = evaluates && (config.search_use_replicas || context.call.caller.readonly),
              .tolerates_missing =
                  config.search_partial_results && job_->can_warn() && options.form == search::reply::Form::kMaps,
              .writes = writes,
              .db = context.call.loop->routing().ServesDatabase(storage::WholeId(0)) ? storage::WholeId(0) : 0});
    }
    if (!coverage_->Advance(context)) {
      if (!writes) job_->NoteReceived(coverage_->received_bytes());
      return job_->failed();
    }
    received_ = job_->TakeAnswers(*coverage_);
    coverage_.reset();
    return true;
  }

  absl::Status Compute(const SearchCall& context) {
    constexpr size_t kMostMergedOnLoop = size_t{64} << 10;
    if (job_->merges_quickly() && received_ <= kMostMergedOnLoop) {
      job_->Compute();
      return absl::OkStatus();
    }
    if (absl::Status status = context.RequireWorkers(); !status.ok()) return status;
    job_->PassToWorkers();
    workers_.Submit(SearchWorkers::Kind::kQuery, [job = job_] {
      while (job->next() == SearchJob::Step::kCompute) job->Compute();
      job->PassToLoop();
    });
    workers_.Wake();
    return absl::OkStatus();
  }

  SearchWorkers& workers_;
  const search::RegisteredIndex index_;
  std::shared_ptr<ClusterJob> job_;
  std::optional<SlotCoverage> coverage_;
  size_t received_ = 0;
  bool replied_ = false;
};

}  // namespace

ClusterJob::ClusterJob(const SearchCall& context, const search::Definition& definition, bool needs_statistics)
    : SearchJob(context.JobOptions(), Step::kLoad) {
  if (needs_statistics) question_.phase = ShardRequest::Phase::kStatistics;
  question_.index = definition.name;
  question_.fingerprint = FingerprintOf(definition);
  PassToLoop();
}

absl::Status ClusterJob::Finish(SearchCall& context) {
  Reply(context.call.reply);
  return absl::OkStatus();
}

size_t ClusterJob::TakeAnswers(SlotCoverage& coverage) {
  budget_.Fail(coverage.status());
  warning_.clear();
  if (coverage.missing_slots() != 0)
    warning_ = fmt::format("Partial results: {} of {} hash slots could not be searched", coverage.missing_slots(),
                           storage::kSlots);
  answers_ = coverage.TakeAnswers();
  size_t bytes = 0;
  for (const ShardAnswer& each : answers_) bytes += each.reply.answer.size() + each.reply.documents.size();
  answers_memory_.Set(bytes);
  Advance(Step::kCompute);
  return bytes;
}

SearchJob::Step ClusterJob::OnCompute() {
  if (question_.phase == ShardRequest::Phase::kStatistics) {
    search::TextStatistics sum;
    for (const ShardAnswer& each : answers_) {
      const auto part = search::TextStatistics::Decode(each.reply.answer);
      part.ok() ? sum.Add(*part) : budget_.Fail(part.status());
    }
    question_.phase = ShardRequest::Phase::kAnswer;
    question_.parameters = sum.Encode();
    return Step::kLoad;
  }
  for (const ShardAnswer& each : answers_) {
    search::PartDecoder in(each.reply.documents);
    while (in.ok() && !in.complete()) {
      const std::string_view key = in.String();
      documents_.emplace(key, in.String());
    }
    ExpectEnd(in);
  }
  if (profiles() && question_.phase == ShardRequest::Phase::kAnswer) TakeProfiles();
  const Step next = Merge(answers_);
  documents_.clear();
  answers_.clear();
  answers_memory_.Set(0);
  return next;
}

void ClusterJob::TakeProfiles() {
  profile_ = {};
  profile_.parts.resize(search::ExplainQuery(*options_.profiled, *query()).size());
  for (ShardAnswer& each : answers_) {
    std::string& answer = each.reply.answer;
    const std::string_view profile = search::PartDecoder(answer).String();
    if (profile.empty() || !profile_.Merge(profile)) return budget_.Fail(absl::DataLossError(kMalformedShardReply));
    answer.erase(0, profile.data() + profile.size() - answer.data());
  }
}

void ClusterJob::FetchContentLaterIfDeep(size_t offset) {
  constexpr size_t kLeastDeepOffset = 50;
  // An empty list would ask for all documents.
  if (offset >= kLeastDeepOffset) question_.keys = {""};
}

SearchJob::Step ClusterJob::AskAgainWithContentOf(std::vector<std::string> keys) {
  // If writes keep changing the page, the last round asks for everything, and so cannot miss.
  constexpr size_t kMostRepetitions = 5;
  std::ranges::move(keys, std::back_inserter(question_.keys));
  if (++repetitions_ == kMostRepetitions) question_.keys.clear();
  return Step::kLoad;
}

std::optional<search::aggregate::Content> ClusterJob::ContentOf(std::string_view key,
                                                                const search::aggregate::ContentRequest& request) {
  const auto found = documents_.find(key);
  if (found == documents_.end() || !budget_.ok()) return std::nullopt;
  search::PartDecoder in(found->second);
  search::aggregate::Content content = search::aggregate::Content::Decode(in, request);
  ExpectEnd(in);
  held_.Add(content.memory());
  return content;
}

void ClusterJob::ExpectEnd(const search::PartDecoder& in) {
  if (!in.complete()) budget_.Fail(absl::DataLossError(kMalformedShardReply));
}

absl::Status StartClusterJob(SearchCall& context, std::shared_ptr<ClusterJob> job) {
  ScheduleJob(context, *job);
  job->ChargeQuery();
  context.client.continuation() = std::make_unique<RunningClusterJob>(context, std::move(job));
  context.Continue();
  return absl::OkStatus();
}

}  // namespace skein::node

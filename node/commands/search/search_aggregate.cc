// FT.AGGREGATE, FT.HYBRID and FT.CURSOR.
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "node/commands/search/aggregation.h"
#include "node/commands/search/cluster_job.h"
#include "node/commands/search/cursor_relay.h"
#include "node/commands/search/running_job.h"
#include "node/commands/search/search.h"
#include "node/commands/search/shard_job.h"
#include "storage/search/index/reader.h"

namespace skein::node {
namespace {

bool ReadsKeys(const aggregate::Plan& plan) { return !plan.load.empty() || !plan.output->content.empty(); }

// ---- Alone

class PageJob : public SearchJob {
 public:
  PageJob(const SearchCall& context, const FoundIndex& index, Step first)
      : SearchJob(context.JobOptions(), first), page(context, index, this, budget_) {}

  ResultPage page;

 protected:
  Step OnLoad(DocumentSource& documents) override {
    while (const aggregate::DocumentRef* const document = page.NextUnloaded()) {
      if (!documents.HasTime()) return Step::kLoad;
      page.AddContent(LoadContent(page.wanted(), documents.Find(document->key, document->slot), held_));
    }
    return Step::kReply;
  }

 private:
  size_t reply_rows() const override { return page.rows().size(); }
  void Write(search::reply::Sink& out) override { page.Write(out); }
};

class AggregateJob final : public PageJob {
 public:
  AggregateJob(const SearchCall& context, const FoundIndex& index, aggregate::Request request)
      : PageJob(context, index, Step::kRead), request_(std::move(request)) {}

  std::optional<uint64_t> timeout_ms() const override { return request_.timeout_ms; }
  bool loads_documents() const override { return ReadsKeys(request_.plan); }

 private:
  Step OnRead(const search::Index& index) override {
    const search::IndexReader reader(index, options_.now);
    MeasureProfile({reader, budget_});
    match_source_.emplace(request_, search::QueryContext{reader, budget_});
    return Step::kCompute;
  }
  Step OnLoad(DocumentSource& documents) override {
    if (!match_source_.has_value()) return PageJob::OnLoad(documents);
    match_source_->Load(*this, documents);
    return Step::kCompute;
  }
  Step OnCompute() override {
    if (!match_source_->Supply()) return Step::kLoad;
    page.Open(std::move(match_source_->pipeline()).Finish(), request_.cursor);
    match_source_.reset();
    return page.NextUnloaded() != nullptr ? Step::kLoad : Step::kReply;
  }

  const search::Query* query() const override { return &request_.query; }
  size_t query_memory() const override { return request_.query_memory(); }

  const aggregate::Request request_;
  std::optional<MatchSource> match_source_;
};

// ---- As an owner

class ShardAggregateJob final : public ShardJob {
 public:
  ShardAggregateJob(const SearchCall& context, aggregate::Request request)
      : ShardJob(context), request_(std::move(request)) {}

  bool loads_documents() const override { return !wants_statistics() && ReadsKeys(request_.plan); }

 private:
  Step Evaluate(const search::Index& /*index*/, const search::QueryContext& context) override {
    if (wants_statistics()) return AnswerWithStatistics(request_.query, context);
    match_source_.emplace(request_, context);
    return Step::kCompute;
  }
  Step OnLoad(DocumentSource& documents) override {
    if (!match_source_.has_value()) return ShardJob::OnLoad(documents);
    match_source_->Load(*this, documents);
    return Step::kCompute;
  }
  Step OnCompute() override {
    if (!match_source_->Supply()) return Step::kLoad;
    const aggregate::ContentRequest& wanted = request_.plan.output->content;
    absl::StatusOr<std::string> part = match_source_->pipeline().EncodePart();
    std::vector<aggregate::DocumentRef> documents;
    // The entry asks for the content of a cursor page by page.
    if (!wanted.empty() && !request_.cursor.has_value()) documents = match_source_->pipeline().DocumentsOfPart();
    match_source_.reset();
    return Answer(std::move(part), wanted, std::move(documents));
  }

  const search::Query* query() const override { return &request_.query; }
  size_t query_memory() const override { return request_.query_memory(); }

  const aggregate::Request request_;
  std::optional<MatchSource> match_source_;
};

// ---- As the entry

class ClusterPageJob : public ClusterJob {
 public:
  ClusterPageJob(const SearchCall& context, const FoundIndex& index, bool needs_statistics)
      : ClusterJob(context, *index.definition, needs_statistics), page_(context, index, this, budget_) {}
  ClusterPageJob(const SearchCall& context, const FoundIndex& index, aggregate::CursorPage page)
      : ClusterJob(context, *index.definition), page_(context, index, this, budget_), known_cursor_(page.id) {
    page_.Set(std::move(page));
    AskForContent();
  }

  // The client must find its cursor closed as soon as it has the error.
  void OnAbandoned() const override { page_.CloseCursor(known_cursor_); }
  bool repeatable() const override { return false; }

 protected:
  void AskForContent() {
    question_.phase = ShardRequest::Phase::kContent;
    question_.slots.clear();
    if (page_.NextUnloaded() == nullptr) return;
    question_.parameters = page_.wanted().Encode();
    std::set<uint16_t> slots;
    for (const aggregate::Row& row : page_.rows()) {
      question_.keys.push_back(row.document.key);
      slots.insert(row.document.slot);
    }
    for (const uint16_t slot : slots) AppendSlotRun(slot, slot + 1, &question_.slots);
  }
  Step Merge(std::span<const ShardAnswer> /*answers*/) override {
    while (const aggregate::DocumentRef* const document = page_.NextUnloaded())
      page_.AddContent(ContentOf(document->key, page_.wanted()));
    return Step::kReply;
  }

  ResultPage page_;

 private:
  size_t reply_rows() const override { return page_.rows().size(); }
  void Write(search::reply::Sink& out) override {
    out.set_warning(warning_);
    page_.Write(out);
  }

  const uint64_t known_cursor_ = 0;
};

class ClusterAggregateJob final : public ClusterPageJob {
 public:
  ClusterAggregateJob(const SearchCall& context, const FoundIndex& index, aggregate::Request request)
      : ClusterPageJob(context, index, request.NeedsStatistics()), request_(std::move(request)) {
    if (!request_.cursor.has_value() && !request_.plan.output->content.empty())
      FetchContentLaterIfDeep(request_.plan.stages.back().offset);
  }

  std::optional<uint64_t> timeout_ms() const override { return request_.timeout_ms; }
  bool is_query() const override { return true; }
  bool can_warn() const override { return !request_.cursor.has_value(); }
  bool merges_quickly() const override { return false; }
  bool repeatable() const override { return true; }

 private:
  Step Merge(std::span<const ShardAnswer> answers) override {
    if (question_.phase == ShardRequest::Phase::kContent) return ClusterPageJob::Merge(answers);
    aggregate::Pipeline pipeline(request_, budget_);
    for (const ShardAnswer& each : answers) budget_.Fail(pipeline.MergePart(each.reply.answer));
    page_.Open(std::move(pipeline).Finish(), request_.cursor);
    if (page_.NextUnloaded() == nullptr) return Step::kReply;
    if (!request_.cursor.has_value()) {
      std::vector<std::string> keys;
      bool complete = true;
      for (const aggregate::Row& row : page_.rows()) complete &= HasContentOf(keys.emplace_back(row.document.key));
      return complete ? ClusterPageJob::Merge(answers) : AskAgainWithContentOf(std::move(keys));
    }
    AskForContent();
    return Step::kLoad;
  }

  const search::Query* query() const override { return &request_.query; }
  size_t query_memory() const override { return request_.query_memory(); }

  const aggregate::Request request_;
};

absl::Status RunOnOwnCursor(SearchCall& context, const FoundIndex& index, const aggregate::CursorRequest& request) {
  const aggregate::CursorOwner owner = context.CursorOwnerFor(index);
  SearchCursors& cursors = context.service.cursors();
  if (request.erase) {
    absl::Status erased = cursors.With([&](auto& table, int64_t now) { return table.Erase(owner, request.id, now); });
    if (erased.ok()) context.call.reply->Ok();
    return erased;
  }
  auto page = cursors.With([&](auto& table, int64_t now) { return table.Read(owner, request.id, request.count, now); });
  if (!page.ok()) return page.status();
  if (context.is_entry())
    return StartClusterJob(context, std::make_shared<ClusterPageJob>(context, index, *std::move(page)));
  // The rows have been computed, so the page needs neither the index nor a worker.
  PageJob job(context, index, SearchJob::Step::kLoad);
  job.LeavePool();
  job.page.Set(std::move(page));
  absl::Status status = RunJobNow(context, *index.live, job);
  if (status.ok()) job.Reply(context.call.reply);
  return status;
}

absl::Status RunPipeline(SearchCall& context, Args arguments, decltype(aggregate::ParseRequest)* parse) {
  const absl::StatusOr<FoundIndex> index = context.Find(context.call.argv[1]);
  if (!index.ok()) return index.status();
  auto request = parse(*index->definition, arguments);
  if (!request.ok()) return request.status();
  if (context.profiled != nullptr && request->cursor.has_value())
    return absl::InvalidArgumentError("WITHCURSOR is not supported in FT.PROFILE");
  context.CountQuery(*index, request->query.dialect);
  if (context.is_entry())
    return StartClusterJob(context, std::make_shared<ClusterAggregateJob>(context, *index, *std::move(request)));
  const size_t fields = request->fields_needed();
  if (context.is_owner())
    return StartJob(context, index->live, std::make_shared<ShardAggregateJob>(context, *std::move(request)), fields);
  return StartJob(context, index->live, std::make_shared<AggregateJob>(context, *index, *std::move(request)), fields);
}

}  // namespace

absl::Status RunAggregation(SearchCall& context, Args arguments) {
  return RunPipeline(context, arguments, aggregate::ParseRequest);
}

absl::Status FtAggregate(SearchCall& context) { return RunAggregation(context, context.call.argv.subspan(2)); }

absl::Status FtHybrid(SearchCall& context) {
  return RunPipeline(context, context.call.argv.subspan(2), aggregate::ParseHybridRequest);
}

absl::Status FtCursor(SearchCall& context) {
  const auto request = aggregate::ParseCursorRequest(context.call.argv.subspan(1));
  if (!request.ok()) return request.status();
  const absl::StatusOr<FoundIndex> index = context.Find(request->index);
  if (!index.ok()) return index.status();
  const absl::Status status = RunOnOwnCursor(context, *index, *request);
  return absl::IsNotFound(status) && context.is_entry() ? RelayCursorCommand(context, request->id, status) : status;
}

}  // namespace skein::node

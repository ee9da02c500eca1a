// FT.AGGREGATE and FT.CURSOR.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/commands/search/running_job.h"
#include "node/commands/search/search.h"
#include "storage/search/aggregate/scan.h"
#include "storage/search/index/reader.h"
#include "storage/search/reply/aggregate_reply.h"

namespace skein::node {
namespace {

namespace aggregate = search::aggregate;

// Loads and writes the rows of one reply. If that is not delivered, it closes the cursor, which would now have a gap.
class PageJob : public SearchJob {
 public:
  PageJob(SearchCall& context, uint64_t index, bool has_cursor, Step first)
      : SearchJob(context.JobOptions(), first),
        cursors_(context.service.cursors()),
        owner_{index, context.user_name()},
        has_cursor_(has_cursor) {}
  ~PageJob() override {
    if (page_.id == 0 || delivered()) return;
    cursors_.With([this](auto& table, int64_t now) { table.Erase(owner_, page_.id, now).IgnoreError(); });
  }

  Step SetPage(absl::StatusOr<aggregate::CursorPage> page) {
    budget_.Fail(page.status());
    if (!page.ok()) return Step::kReply;
    page_ = *std::move(page);
    if (!held_.Add(page_.result.memory()) || page_.result.output->content.empty()) return Step::kReply;
    contents_.reserve(reply_rows());
    return Step::kLoad;
  }

 protected:
  Step OnLoad(DocumentSource& documents) override {
    const aggregate::ContentRequest& request = page_.result.output->content;
    while (!request.empty() && contents_.size() < reply_rows() && budget_.ok()) {
      if (!documents.HasTime()) return Step::kLoad;
      const aggregate::DocumentRef& document = page_.result.rows[contents_.size()].document;
      contents_.push_back(LoadContent(request, documents.Find(document.key, document.slot), held_));
    }
    return Step::kReply;
  }

  SearchCursors& cursors_;
  const aggregate::CursorOwner owner_;

 private:
  size_t reply_rows() const override { return page_.result.rows.size(); }
  void Write(search::reply::Sink& out) override {
    has_cursor_ ? search::reply::WriteCursorPage(page_, contents_, out)
                : search::reply::WriteAggregate(page_.result, contents_, out);
  }

  const bool has_cursor_;
  aggregate::CursorPage page_;
  std::vector<std::optional<aggregate::Content>> contents_;
};

class AggregateJob final : public PageJob {
 public:
  AggregateJob(SearchCall& context, uint64_t index, aggregate::Request request)
      : PageJob(context, index, request.cursor.has_value(), Step::kRead), request_(std::move(request)) {}

  std::optional<uint64_t> timeout_ms() const override { return request_.timeout_ms; }
  bool loads_documents() const override {
    return !request_.plan.load.empty() || !request_.plan.output->content.empty();
  }

 private:
  Step OnRead(const search::Index& index) override {
    pipeline_.emplace(request_, budget_);
    scan_.emplace(*pipeline_, search::QueryContext{search::IndexReader(index, options_.now), budget_});
    return Step::kCompute;
  }
  Step OnLoad(DocumentSource& documents) override {
    constexpr size_t kRowsPerBatch = 256;
    if (!scan_.has_value()) return PageJob::OnLoad(documents);
    while (batch_.size() < std::min(kRowsPerBatch, scan_->unloaded()) && budget_.ok() && documents.HasTime()) {
      const aggregate::DocumentRef& document = scan_->document(batch_.size());
      batch_.push_back(LoadMatch(request_.plan.load, documents.Find(document.key, document.slot), batch_memory_));
    }
    return Step::kCompute;
  }
  Step OnCompute() override {
    batch_memory_.Set(0);
    scan_->Supply(batch_);
    batch_.clear();
    if (scan_->unloaded() != 0) return Step::kLoad;
    scan_.reset();
    absl::StatusOr<aggregate::Result> result = std::move(*pipeline_).Finish();
    pipeline_.reset();
    if (!result.ok()) return SetPage(result.status());
    if (!request_.cursor.has_value()) return SetPage(aggregate::CursorPage{*std::move(result)});
    return SetPage(cursors_.With(
        [&](auto& table, int64_t now) { return table.Open(owner_, *std::move(result), *request_.cursor, now); }));
  }

  const aggregate::Request request_;
  std::optional<aggregate::Pipeline> pipeline_;
  std::optional<aggregate::Scan> scan_;  // until all matches have entered the pipeline
  std::vector<aggregate::Content> batch_;
  search::QueryMemory batch_memory_{budget_};
};

}  // namespace

absl::Status FtAggregate(SearchCall& context) {
  const absl::StatusOr<FoundIndex> index = context.Find(context.call.argv[1]);
  if (!index.ok()) return index.status();
  auto request = aggregate::ParseRequest(*index->definition, context.call.argv.subspan(2));
  if (!request.ok()) return request.status();
  context.CountQuery(*index, request->query.dialect);
  return StartJob(context, index->live, std::make_shared<AggregateJob>(context, index->id, *std::move(request)));
}

absl::Status FtCursor(SearchCall& context) {
  const auto request = aggregate::ParseCursorRequest(context.call.argv.subspan(1));
  if (!request.ok()) return request.status();
  const absl::StatusOr<FoundIndex> index = context.Find(request->index);
  if (!index.ok()) return index.status();
  const aggregate::CursorOwner owner{index->id, context.user_name()};
  SearchCursors& cursors = context.service.cursors();
  if (request->erase) {
    absl::Status erased = cursors.With([&](auto& table, int64_t now) { return table.Erase(owner, request->id, now); });
    if (erased.ok()) context.call.reply->Ok();
    return erased;
  }
  // The rows have been computed, so the page needs neither the index nor a worker.
  PageJob job(context, index->id, /*has_cursor=*/true, SearchJob::Step::kLoad);
  job.SetPage(
      cursors.With([&](auto& table, int64_t now) { return table.Read(owner, request->id, request->count, now); }));
  absl::Status status = RunJobNow(context, *index->live, job);
  if (status.ok()) job.Reply(context.call.reply);
  return status;
}

}  // namespace skein::node

// FT.SEARCH.
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/commands/search/running_job.h"
#include "node/commands/search/search.h"
#include "storage/search/index/reader.h"
#include "storage/search/query/search.h"
#include "storage/search/reply/search_reply.h"

namespace skein::node {
namespace {

class QueryJob final : public SearchJob {
 public:
  QueryJob(const Options& options, search::SearchRequest request, search::reply::SearchReply reply)
      : SearchJob(options), request_(std::move(request)), reply_(std::move(reply)) {}

  std::optional<uint64_t> timeout_ms() const override { return request_.timeout_ms; }
  bool loads_documents() const override { return request_.count != 0 && !reply_.content().empty(); }

 private:
  Step OnRead(const search::Index& index) override {
    auto result = search::Search(request_, {search::IndexReader(index, options_.now), budget_});
    budget_.Fail(result.status());
    if (result.ok()) result_ = *std::move(result);
    if (!held_.Add(result_.memory()) || !loads_documents()) return Step::kReply;
    contents_.reserve(result_.hits.size());
    return Step::kLoad;
  }
  Step OnLoad(DocumentSource& documents) override {
    while (contents_.size() < result_.hits.size() && budget_.ok()) {
      if (!documents.HasTime()) return Step::kLoad;
      const search::SearchHit& hit = result_.hits[contents_.size()];
      contents_.push_back(LoadMatch(reply_.content(), documents.Find(hit.key, hit.slot), held_));
    }
    return Step::kReply;
  }
  size_t reply_rows() const override { return result_.hits.size(); }
  void Write(search::reply::Sink& out) override { reply_.Write(result_, contents_, out); }

  const search::SearchRequest request_;
  const search::reply::SearchReply reply_;
  search::SearchResult result_;
  std::vector<search::aggregate::Content> contents_;
};

}  // namespace

absl::Status FtSearch(SearchCall& context) {
  const absl::StatusOr<FoundIndex> index = context.Find(context.call.argv[1]);
  if (!index.ok()) return index.status();
  auto request = search::ParseSearch(*index->definition, context.call.argv.subspan(2));
  if (!request.ok()) return request.status();
  auto reply = search::reply::SearchReply::For(*index->definition, *request);
  if (!reply.ok()) return reply.status();
  context.CountQuery(*index, request->query.dialect);
  return StartJob(context, index->live,
                  std::make_shared<QueryJob>(context.JobOptions(), *std::move(request), *std::move(reply)));
}

}  // namespace skein::node

// FT.SEARCH.
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/commands/search/cluster_job.h"
#include "node/commands/search/running_job.h"
#include "node/commands/search/search.h"
#include "node/commands/search/shard_job.h"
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

class ShardQueryJob final : public ShardJob {
 public:
  ShardQueryJob(const SearchCall& context, search::SearchRequest request, search::aggregate::ContentRequest content)
      : ShardJob(context), request_(std::move(request)), wanted_(std::move(content)) {}

  bool loads_documents() const override { return !wants_statistics() && request_.count != 0 && !wanted_.empty(); }

 private:
  Step Evaluate(const search::Index& /*index*/, const search::QueryContext& context) override {
    if (wants_statistics()) return AnswerWithStatistics(request_.query, context);
    const auto result = search::SearchPart(request_, context);
    if (!result.ok()) return Answer(result.status());
    std::vector<search::aggregate::DocumentRef> documents;
    for (size_t i = 0; i < result->hits.size() && loads_documents(); ++i)
      documents.push_back({result->hits[i].key, result->hits[i].slot});
    return Answer(result->Encode(), wanted_, std::move(documents));
  }

  const search::SearchRequest request_;
  const search::aggregate::ContentRequest wanted_;
};

class ClusterQueryJob final : public ClusterJob {
 public:
  ClusterQueryJob(const SearchCall& context, const FoundIndex& index, search::SearchRequest request,
                  search::reply::SearchReply reply)
      : ClusterJob(context, *index.definition, request.NeedsStatistics()),
        request_(std::move(request)),
        reply_(std::move(reply)) {}

  std::optional<uint64_t> timeout_ms() const override { return request_.timeout_ms; }
  bool is_query() const override { return true; }
  bool can_warn() const override { return true; }

 private:
  Step Merge(std::span<const ShardAnswer> answers) override {
    std::vector<search::SearchResult> parts;
    for (const ShardAnswer& each : answers) {
      auto part = search::SearchResult::Decode(each.reply.answer);
      budget_.Fail(part.status());
      if (!budget_.ok() || !held_.Add(part->memory())) return Step::kReply;
      parts.push_back(*std::move(part));
    }
    auto merged = search::MergeSearchParts(request_, std::move(parts));
    budget_.Fail(merged.status());
    if (merged.ok()) result_ = *std::move(merged);
    held_.Set(result_.memory());
    for (size_t i = 0; i < result_.hits.size() && !reply_.content().empty() && budget_.ok(); ++i) {
      auto content = ContentOf(result_.hits[i].key, reply_.content());
      content.has_value() ? contents_.push_back(*std::move(content))
                          : budget_.Fail(absl::DataLossError(kMalformedShardReply));
    }
    return Step::kReply;
  }
  size_t reply_rows() const override { return result_.hits.size(); }
  void Write(search::reply::Sink& out) override {
    out.set_warning(warning_);
    reply_.Write(result_, contents_, out);
  }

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
  if (context.is_entry())
    return StartClusterJob(context,
                           std::make_shared<ClusterQueryJob>(context, *index, *std::move(request), *std::move(reply)));
  if (context.is_owner())
    return StartJob(context, index->live,
                    std::make_shared<ShardQueryJob>(context, *std::move(request), reply->content()));
  return StartJob(context, index->live,
                  std::make_shared<QueryJob>(context.JobOptions(), *std::move(request), *std::move(reply)));
}

}  // namespace skein::node

// The commands that describe indexes.
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "node/commands/search/running_job.h"
#include "node/commands/search/search.h"
#include "node/search/reply_sink.h"
#include "node/shards/shard_set.h"
#include "node/util/words.h"
#include "storage/search/index/reader.h"
#include "storage/search/reply/info_reply.h"

namespace skein::node {
namespace {

class IndexInfoJob final : public SearchJob {
 public:
  IndexInfoJob(const Options& options, DefinitionPtr definition, search::reply::IndexInfo info)
      : SearchJob(options), definition_(std::move(definition)), info_(std::move(info)) {
    info_.statistics.fields.resize(definition_->fields.size());  // The workers may not have seen an FT.ALTER yet.
  }

 private:
  Step OnRead(const search::Index& index) override {
    info_.statistics = index.Statistics();
    info_.documents = search::IndexReader(index, options_.now).all().size();
    return Step::kReply;
  }
  size_t reply_rows() const override { return 0; }
  void Write(search::reply::Sink& out) override { search::reply::WriteInfo(*definition_, info_, out); }

  const DefinitionPtr definition_;
  search::reply::IndexInfo info_;
};

class TagValuesJob final : public SearchJob {
 public:
  TagValuesJob(const Options& options, std::string_view field) : SearchJob(options), field_(field) {}

 private:
  Step OnRead(const search::Index& index) override {
    auto tags = search::reply::CollectTagValues(search::IndexReader(index, options_.now), field_, budget_);
    budget_.Fail(tags.status());
    if (tags.ok()) tags_ = *std::move(tags);
    for (const std::string& tag : tags_) held_.Add(2 * sizeof(std::string) + tag.size());
    return Step::kReply;
  }
  size_t reply_rows() const override { return tags_.size(); }
  void Write(search::reply::Sink& out) override { search::reply::WriteTagValues(tags_, out); }

  const std::string field_;
  std::set<std::string> tags_;
};

}  // namespace

absl::Status FtList(SearchCall& context) {
  SearchReplySink sink(context.call.reply, context.JobOptions().form);
  search::reply::WriteIndexNames(context.indexes->registry().List(), sink);
  return absl::OkStatus();
}

absl::Status FtDump(SearchCall& context) {
  for (const search::RegisteredIndex& index : context.indexes->registry().List()) {
    if (absl::Status allowed = context.CheckKeyAccess(*index.definition); !allowed.ok()) return allowed;
  }
  const auto& definitions = context.service.shards().at(storage::kLibraryShard).shard()->index_store().all();
  context.call.reply->Array(definitions.size());
  for (const auto& [name, definition] : definitions)
    context.call.reply->Bulk(storage::EncodeIndexDefinition(*definition));
  return absl::OkStatus();
}

absl::Status FtInfo(SearchCall& context) {
  const Args argv = context.call.argv;
  const bool waits = argv.size() == 2;
  if (argv.size() > 3 || (!waits && !IsWord(argv[2], "nowait")))
    return absl::InvalidArgumentError("Unknown argument: the only option of FT.INFO is NOWAIT");
  const absl::StatusOr<FoundIndex> index = context.Find(argv[1]);
  if (!index.ok()) return index.status();
  search::reply::IndexInfo info = index->live->Info();
  context.service.cursors().With([&](const auto& table, int64_t) {
    info.cursors = table.CountOf(index->id);
    info.cursor_capacity = table.limits().per_index;
    info.cursors_of_all_indexes = table.size();
  });
  const auto job = std::make_shared<IndexInfoJob>(context.JobOptions(), index->definition, std::move(info));
  // LangChain.js names new keys after num_docs, so a count that has fallen with a restart would overwrite documents.
  if (waits) return StartJob(context, index->live, job, /*needs_backfill=*/index->live->backfill().rebuilds);
  job->Reply(context.call.reply);
  return absl::OkStatus();
}

absl::Status FtTagVals(SearchCall& context) {
  const absl::StatusOr<FoundIndex> index = context.Find(context.call.argv[1]);
  if (!index.ok()) return index.status();
  return StartJob(context, index->live, std::make_shared<TagValuesJob>(context.JobOptions(), context.call.argv[2]));
}

}  // namespace skein::node

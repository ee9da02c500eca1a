// The commands that change definitions. Each tries its change on a copy of the registry, and then stores the result.
// The indexes follow from the stored definitions, just as they do on a replica.
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "node/api/allocation_check.h"
#include "node/commands/lookup.h"
#include "node/commands/search/cluster_job.h"
#include "node/commands/search/running_job.h"
#include "node/commands/search/search.h"
#include "node/commands/search/shard_job.h"
#include "node/commands/search/shared_indexes.h"
#include "node/shards/shard_set.h"
#include "node/util/words.h"
#include "storage/modules/json/filter_check.h"
#include "storage/search/aggregate/index_filter.h"
#include "storage/search/index/reader.h"

namespace skein::node {
namespace {

// Checks the fields that a client adds. Parsing leaves this out, so that every stored definition opens.
absl::Status CheckNewJsonPaths(const search::Definition& definition, size_t old_fields) {
  for (const search::Field& field : std::span(definition.fields).subspan(old_fields)) {
    if (field.path == nullptr) continue;
    if (const std::string error = storage::json::CheckFilters(*field.path); !error.empty()) {
      return absl::InvalidArgumentError(
          fmt::format("Invalid JSONPath '{}' in attribute '{}': {}", field.identifier, field.name, error));
    }
  }
  return absl::OkStatus();
}

// Stores what the registry has under these names, and replies.
void StoreIndexes(SearchCall& context, const search::IndexRegistry& registry, std::span<const std::string_view> names) {
  Call& call = context.call;
  call.shard = context.service.shards().at(storage::kLibraryShard).shard();
  for (const std::string_view name : names) {
    const search::RegisteredIndex index = *registry.Find(name);
    call.shard->index_store().Set({search::CanonicalArguments(*index.definition), registry.AliasesOf(index.id)});
  }
  context.service.CatchUp(*call.config);
  call.reply->Ok();
}

absl::Status ChangeAlias(SearchCall& context, absl::FunctionRef<absl::Status(search::IndexRegistry&)> change) {
  if (context.is_entry()) return ChangeSharedIndexes(context);
  search::IndexRegistry registry = context.indexes->registry();
  if (absl::Status status = change(registry); !status.ok()) return status;
  // The index that loses the alias is stored first, so that two never have it.
  std::vector<std::string_view> names;
  for (const std::string_view name : context.call.argv.subspan(1)) {
    const absl::StatusOr<FoundIndex> index = context.Find(name);
    if (absl::IsNotFound(index.status())) continue;
    if (!index.ok()) return index.status();
    names.emplace_back(index->definition->name);
  }
  StoreIndexes(context, registry, names);
  return absl::OkStatus();
}

class ListDocumentsJob final : public SearchJob {
 public:
  explicit ListDocumentsJob(const SearchCall& context) : SearchJob(context.JobOptions()), part_(context.part) {}

  std::vector<std::string> keys;

 private:
  Step OnRead(const search::Index& index) override {
    const search::IndexReader reader(index, part_ != nullptr ? part_->slots.served() : ~search::SlotMask(),
                                     options_.now);
    size_t key_bytes = 0;
    reader.all().ForEach([&](search::DocId doc) {
      key_bytes += reader.KeyOf(doc).size();
      return true;
    });
    if (const size_t bytes = MemoryToWrite(key_bytes, reader.all().size()); !FitsAddressSpace(bytes))
      budget_.Fail(absl::ResourceExhaustedError(AllocationError(bytes)));
    reader.all().ForEach([&](search::DocId doc) {
      keys.emplace_back(reader.KeyOf(doc));
      return budget_.ok();
    });
    return Step::kReply;
  }
  size_t reply_rows() const override { return 0; }
  void Write(search::reply::Sink& out) override {
    if (part_ == nullptr) return out.Text("OK");
    ShardReply reply;
    reply.redirections = part_->slots.redirections();
    out.Bulk(reply.Encode());
  }

  const std::shared_ptr<const ShardPart> part_;
};

// Drops the index after every shard has deleted its documents, so that the command can be repeated after an error.
class ClusterDropJob final : public ClusterJob {
 public:
  using ClusterJob::ClusterJob;

  absl::Status Finish(SearchCall& context) override {
    if (failed()) return budget_.status();
    // An alias may name another index by now.
    const std::string_view command[] = {context.call.argv[0], question_.index};
    const Args original = std::exchange(context.call.argv, command);
    absl::Status status = ChangeSharedIndexes(context);
    context.call.argv = original;
    return status;
  }

 private:
  Step Merge(std::span<const ShardAnswer> /*answers*/) override { return Step::kReply; }
  size_t reply_rows() const override { return 0; }
  void Write(search::reply::Sink& /*out*/) override {}
};

}  // namespace

absl::Status FtCreate(SearchCall& context) {
  absl::StatusOr<search::Definition> definition = search::ParseCreate(context.call.argv.subspan(1));
  if (!definition.ok()) return definition.status();
  if (absl::Status paths = CheckNewJsonPaths(*definition, 0); !paths.ok()) return paths;
  if (const auto filter = search::aggregate::IndexFilter::Of(*definition); !filter.ok()) return filter.status();
  if (context.is_entry()) return ChangeSharedIndexes(context);
  absl::Status status = context.CheckKeyAccess(*definition);
  search::IndexRegistry registry = context.indexes->registry();
  if (status.ok()) status = registry.Create(*std::move(definition)).status();
  if (status.ok()) status = context.RequireWorkers();
  if (status.ok()) StoreIndexes(context, registry, context.call.argv.subspan(1, 1));
  return status;
}

absl::Status FtAlter(SearchCall& context) {
  if (const Config& config = *context.call.config;
      context.service.FreeBytes(config) < config.maxmemory / 32 && !context.service.Evicts(config)) {
    return absl::ResourceExhaustedError(
        "OOM The node is too full to index the existing keys again: raise maxmemory first");
  }
  const Args argv = context.call.argv;
  const absl::StatusOr<FoundIndex> index = context.Find(argv[1]);
  if (index.ok()) {
    const absl::StatusOr<search::Definition> altered = search::ParseAlter(*index->definition, argv.subspan(2));
    absl::Status paths =
        altered.ok() ? CheckNewJsonPaths(*altered, index->definition->fields.size()) : absl::OkStatus();
    if (!paths.ok()) return paths;
  }
  if (context.is_entry()) return ChangeSharedIndexes(context);
  absl::Status status = index.status();
  search::IndexRegistry registry = context.indexes->registry();
  if (status.ok()) status = registry.Alter(argv[1], argv.subspan(2)).status();
  if (!status.ok()) return status;
  context.service.BeginAlteration(*index->definition, *registry.Find(argv[1])->definition);
  StoreIndexes(context, registry, argv.subspan(1, 1));
  return status;
}

absl::Status FtDropIndex(SearchCall& context) {
  using enum SearchCall::KeyAccess;
  const Args argv = context.call.argv;
  const bool deletes = argv.size() > 2 && IsWord(argv[2], "dd");
  // Some versions of redis-py send an empty argument in place of DD.
  if (argv.size() > 3 || (argv.size() == 3 && !deletes && !argv[2].empty()))
    return absl::InvalidArgumentError("Unknown argument: the only option of FT.DROPINDEX is DD");
  const absl::StatusOr<FoundIndex> index = context.Find(argv[1], deletes ? kReadAndWrite : kRead);
  if (!index.ok()) return index.status();
  if (context.is_entry())
    return deletes ? StartClusterJob(context, std::make_shared<ClusterDropJob>(context, *index->definition))
                   : ChangeSharedIndexes(context);
  const auto documents = std::make_shared<ListDocumentsJob>(context);
  if (deletes) {
    absl::Status listed;
    if (!index->live->backfill().running) listed = RunJobNow(context, *index->live, *documents);
    if (!listed.ok()) return listed;
    if (index->live->backfill().running) return AwaitBackfill(context, index->live, documents);
  }
  documents->Reply(context.call.reply);
  if (documents->failed()) return absl::OkStatus();
  const ShardSet& shards = context.service.shards();
  if (!context.is_owner()) shards.at(storage::kLibraryShard).shard()->index_store().Delete(index->definition->name);
  context.service.CatchUp(*context.call.config);
  const uint32_t db = context.service.DatabaseOf(0);
  for (const std::string& name : documents->keys) {
    const storage::Key key(name, storage::KeySlot(db, name));
    shards.OfSlot(key.slot).shard()->Delete(db, key, "del", /*lazy=*/true);
  }
  return absl::OkStatus();
}

absl::Status FtSynUpdate(SearchCall& context) {
  if (context.is_entry()) return ChangeSharedIndexes(context);
  const Args argv = context.call.argv;
  absl::Status status = context.Find(argv[1]).status();
  search::IndexRegistry registry = context.indexes->registry();
  if (status.ok()) status = registry.AddSynonyms(argv[1], argv.subspan(2));
  if (status.ok()) StoreIndexes(context, registry, argv.subspan(1, 1));
  return status;
}

absl::Status FtAliasAdd(SearchCall& context) {
  return ChangeAlias(context,
                     [argv = context.call.argv](auto& registry) { return registry.AddAlias(argv[1], argv[2]); });
}

absl::Status FtAliasUpdate(SearchCall& context) {
  return ChangeAlias(context,
                     [argv = context.call.argv](auto& registry) { return registry.UpdateAlias(argv[1], argv[2]); });
}

absl::Status FtAliasDel(SearchCall& context) {
  return ChangeAlias(context, [argv = context.call.argv](auto& registry) { return registry.DeleteAlias(argv[1]); });
}

}  // namespace skein::node

// Keys with one index over them, which stand in for a node or a cluster in tests.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_STORE_TESTING_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_STORE_TESTING_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/search/aggregate/scan.h"
#include "storage/search/index/index.h"
#include "storage/values/packed_pairs.h"

namespace skein::storage::search::aggregate {

class TestStore {
 public:
  static constexpr UnixMillis kNow = 1000;

  explicit TestStore(std::shared_ptr<const Definition> definition) : index_(std::move(definition)) {}

  // Both replace the key.
  void SetHash(std::string_view key, const std::vector<FieldValue>& pairs);
  void SetJson(std::string_view key, std::string_view text);
  void Erase(const std::string& key);

  const Index& index() const { return index_; }
  // Returns a reader that sees only the documents of one of `shards` shards.
  IndexReader Reader(size_t shard, size_t shards) const;
  TextStatistics Statistics(const Query& query, size_t shards) const;
  // Returns nothing if the key is gone. The content passes through its encoding.
  std::optional<Content> Load(const ContentRequest& request, const DocumentRef& document, QueryBudget& budget);

  // Feeds the matches of one shard to the pipeline.
  void RunScan(Pipeline& pipeline, size_t shard = 0, size_t shards = 1, const TextStatistics* statistics = nullptr);
  // With several shards, this merges their encoded parts.
  absl::StatusOr<Result> Run(const Request& request, size_t shards, QueryBudget& budget,
                             const RunOptions& options = {});
  // Takes the arguments after the index name, separated by spaces. Returns "total: a=1 b=[x,y]; a=2", or the error.
  std::string Describe(std::string_view arguments, size_t shards = 1, const QueryLimits& limits = {},
                       const RunOptions& options = {});

  size_t loads = 0;

 private:
  void Put(std::string_view key, EntryPtr entry);

  Index index_;
  std::map<std::string, EntryPtr> keys_;
};

// Shows all digits of a number, and a list in brackets.
std::string DescribeValue(const Value& value);

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_STORE_TESTING_H_

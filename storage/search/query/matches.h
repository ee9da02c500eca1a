// Evaluates a query on one index. Any number of threads may do so at once, while nothing changes the index.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_MATCHES_H_
#define SKEIN_STORAGE_SEARCH_QUERY_MATCHES_H_

#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/search/index/reader.h"
#include "storage/search/query/query.h"
#include "storage/search/query/query_budget.h"
#include "storage/search/query/text_statistics.h"

namespace skein::storage::search {

struct QueryContext {
  const IndexReader& reader;  // selects the slots and the time
  QueryBudget& budget;
  // The sum of CollectStatistics over all shards. If it is null, scores use the documents of this context.
  const TextStatistics* statistics = nullptr;
  // These keys neither match nor count in statistics. While a slot moves key by key, its source answers first and
  // reports KeysInSlots. The target then excludes those keys, so that each document counts exactly once.
  std::span<const std::string> excluded_keys = {};
};

// The matches in ascending order of their IDs. The reader gives their keys and values.
struct MatchList {
  explicit MatchList(QueryBudget& budget) : memory(budget) {}

  std::vector<DocId> docs;
  std::vector<double> scores;  // one for each document, if they were requested
  // distances[n][i] is the value of Query::distance_names[n] for docs[i], or NaN if the document has none.
  std::vector<std::vector<double>> distances;
  QueryMemory memory;
};

// Returns all matches or an error. For KNN, these are the k nearest of this context, so a caller that combines shards
// must again keep the first k by distance and key.
absl::StatusOr<MatchList> FindMatches(const Query& query, const QueryContext& context, bool with_scores);

absl::StatusOr<TextStatistics> CollectStatistics(const Query& query, const QueryContext& context);

// Returns the keys of the reader's documents in `slots`.
absl::StatusOr<std::vector<std::string>> KeysInSlots(const SlotMask& slots, const QueryContext& context);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_MATCHES_H_

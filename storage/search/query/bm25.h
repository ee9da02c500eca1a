// Scores documents with Okapi BM25, as the scorer BM25STD of Redis 8 does. Failures go to the budget.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_BM25_H_
#define SKEIN_STORAGE_SEARCH_QUERY_BM25_H_

#include <span>
#include <vector>

#include "storage/search/query/query_plan.h"

namespace skein::storage::search {

TextStatistics CountPlanTerms(const PlanNode& plan, const QueryContext& context, QueryMemory& memory);

// Returns the score of each document. The plan must have been evaluated, and `docs` must be matches in ascending order.
std::vector<double> ScoreDocuments(const PlanNode& plan, std::span<const DocId> docs, const QueryContext& context);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_BM25_H_

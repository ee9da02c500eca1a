// The parsed arguments of FT.AGGREGATE and FT.CURSOR. Any number of threads may read a request.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_REQUEST_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_REQUEST_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/search/aggregate/plan.h"
#include "storage/search/query/query.h"

namespace skein::storage::search::aggregate {

// This limit applies to the rows of one reply. A cursor may have more in total.
inline constexpr size_t kMaxReplyRows = kMaxSearchResults;
inline constexpr int64_t kMaxCursorIdleMs = 300'000;

struct CursorOptions {
  size_t count = 1000;
  int64_t max_idle_ms = kMaxCursorIdleMs;
};

struct Request {
  // Whether an aggregation of several shards must begin with CollectStatistics.
  bool NeedsStatistics() const { return add_scores && query.HasScoredText(); }
  // See Query::fields_needed.
  size_t fields_needed() const;
  size_t query_memory() const { return query.memory() + (vector_query ? vector_query->memory() : 0); }

  Query query;
  std::optional<Query> vector_query;  // for FT.HYBRID
  Plan plan;
  bool add_scores = false;
  std::optional<CursorOptions> cursor;
  std::optional<uint64_t> timeout_ms;  // as in QueryOptions
  // A hash of the arguments and of the sources of the columns. Only parts with the same fingerprint can be merged.
  uint64_t fingerprint = 0;
};

// Parses the arguments that follow the index name. The message of an error is the complete reply to the client.
absl::StatusOr<Request> ParseRequest(const Definition& definition, std::span<const std::string_view> arguments);

// The same, for FT.HYBRID.
absl::StatusOr<Request> ParseHybridRequest(const Definition& definition, std::span<const std::string_view> arguments);

struct CursorRequest {
  bool erase = false;  // DEL instead of READ
  std::string index;
  uint64_t id = 0;
  size_t count = 0;  // Zero keeps the previous page size.
};

// Parses the arguments that follow FT.CURSOR.
absl::StatusOr<CursorRequest> ParseCursorRequest(std::span<const std::string_view> arguments);

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_REQUEST_H_

// The directives of search indexes (node/search).
#include <vector>

#include "node/config/directives.h"

namespace skein::node::internal {

std::vector<Directive> SearchDirectives() {
  return {
      {.name = "search-partial-results",
       .type = Directive::Type::kBool,
       .field = &Config::search_partial_results,
       .help = "In a sharded cluster, answer the queries of RESP3 clients without the shards that are down, and add a "
               "warning; no: return an error."},
      {.name = "search-query-memory",
       .type = Directive::Type::kMemory,
       .field = &Config::search_query_memory,
       .min = 1 << 20,
       .max = int64_t{1} << 40,
       .help = "Working memory of one search query, including its reply. A query that needs more fails."},
      {.name = "search-timeout",
       .type = Directive::Type::kInteger,
       .field = &Config::search_timeout,
       .max = INT32_MAX,
       .help = "Milliseconds after which a search query fails, unless it has its own TIMEOUT; 0: never."},
      {.name = "search-use-replicas",
       .type = Directive::Type::kBool,
       .field = &Config::search_use_replicas,
       .help = "In a sharded cluster, spread all queries over the primaries and their replicas; no: only those of "
               "clients that have sent READONLY."},
      {.name = "search-workers",
       .type = Directive::Type::kInteger,
       .flags = Directive::kImmutable,
       .field = &Config::search_workers,
       .max = 256,
       .help = "Threads for search queries, which start with the first index; 0: one for each core, from 2 to 16. One "
               "more thread is added for indexing."},
  };
}

}  // namespace skein::node::internal

#include "storage/search/query/query_testing.h"

#include <algorithm>

#include "storage/search/index/index_testing.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search {

QuerySample::QuerySample()
    : index_(DefineIndex("i SCHEMA t TEXT WEIGHT 2 SORTABLE u TEXT INDEXEMPTY tag TAG INDEXMISSING "
                         "exact TAG CASESENSITIVE INDEXEMPTY n NUMERIC id NUMERIC SORTABLE NOINDEX at GEO "
                         "v VECTOR HNSW 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2")) {
  PutHash(index_, "d", {{"id", "4"}, {"t", "Running École"}, {"u", ""}, {"exact", ""}, {"v", "\1"}});
  PutHash(index_, "c", {{"id", "3"}, {"t", "green pear"}, {"u", "red x\\-ray"}, {"tag", "a*b,-5"}, {"n", "10"}});
  PutHash(index_, "b", {{"id", "2"}, {"t", "apple big red"}, {"tag", "New York,x.y"}, {"n", "2.5"}, {"v", "\2"}});
  PutHash(index_, "a",
          {{"id", "1"},
           {"t", "red apple"},
           {"u", "runs"},
           {"tag", "a-b"},
           {"exact", "A"},
           {"n", "-1"},
           {"at", "2,48"},
           {"v", "\3"}});
}

absl::StatusOr<SearchRequest> QuerySample::Parse(std::string_view query, std::string_view options) const {
  std::vector<std::string_view> arguments = {query};
  while (!options.empty()) {
    const std::string_view word = options.substr(0, options.find(' '));
    arguments.push_back(word == "ORIGIN" ? std::string_view("\0", 1) : word);
    options.remove_prefix(std::min(options.size(), word.size() + 1));
  }
  return ParseSearch(index_.definition(), arguments);
}

absl::StatusOr<SearchResult> QuerySample::Run(std::string_view query, std::string_view options,
                                              QueryBudget& budget) const {
  const absl::StatusOr<SearchRequest> request = Parse(query, options);
  if (!request.ok()) return request.status();
  return Search(*request, {IndexReader(index_, 0), budget});
}

std::string QuerySample::Page(std::string_view query, std::string_view options) const {
  QueryBudget budget;
  const absl::StatusOr<SearchResult> result = Run(query, options, budget);
  if (!result.ok()) return std::string(result.status().message());
  std::string keys;
  for (const SearchHit& hit : result->hits) keys += hit.key;
  return keys;
}

}  // namespace skein::storage::search

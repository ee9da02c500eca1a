// A small index for the tests and the fuzzer of queries.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_QUERY_TESTING_H_
#define SKEIN_STORAGE_SEARCH_QUERY_QUERY_TESTING_H_

#include <string>
#include <string_view>
#include <vector>

#include "storage/search/index/index.h"
#include "storage/search/query/search.h"

namespace skein::storage::search {

class QuerySample {
 public:
  QuerySample();

  Index& index() { return index_; }
  // Spaces separate the options. The option ORIGIN is replaced with the vector 0.
  absl::StatusOr<SearchRequest> Parse(std::string_view query, std::string_view options) const;
  absl::StatusOr<SearchResult> Run(std::string_view query, std::string_view options, QueryBudget& budget) const;
  // Returns the keys of the page without separators, or the message of the error.
  std::string Page(std::string_view query, std::string_view options = "") const;

 private:
  Index index_;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_QUERY_TESTING_H_

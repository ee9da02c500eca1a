// The first line of the input is a query, and the rest has the options of FT.SEARCH. An error must fit in a reply, and
// the merged answer of two sets of slots must equal that of the whole index. The input is also decoded as a part.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "glog/logging.h"
#include "storage/search/query/query_testing.h"

namespace skein::storage::search {
namespace {

void FuzzSearch(QuerySample& sample, std::string_view input) {
  const std::string_view query = input.substr(0, input.find('\n'));
  const auto request = sample.Parse(query, input.substr(std::min(input.size(), query.size() + 1)));
  if (!request.ok()) {
    const std::string message(request.status().message());
    CHECK(message.size() < 300 && message.find_first_of("\r\n") == std::string::npos) << message;
    return;
  }
  QueryBudget budget;
  const SlotMask slots = SlotMask().set(KeySlot("a")).set(KeySlot("c"));
  const IndexReader halves[] = {{sample.index(), slots, 0}, {sample.index(), ~slots, 0}};
  TextStatistics statistics;
  for (const IndexReader& half : halves) statistics.Add(CollectStatistics(request->query, {half, budget}).value());
  std::vector<SearchResult> parts;
  for (const IndexReader& half : halves)
    parts.push_back(SearchResult::Decode(SearchPart(*request, {half, budget, &statistics}).value().Encode()).value());
  const SearchResult whole = Search(*request, {IndexReader(sample.index(), 0), budget}).value();
  CHECK(MergeSearchParts(*request, parts).value().Encode() == whole.Encode());
  CHECK_EQ(budget.memory(), 0u);
}

void FuzzSearchParts(QuerySample& sample, std::string_view input) {
  if (const auto statistics = TextStatistics::Decode(input); statistics.ok()) {
    QueryBudget budget;
    const SearchResult result =
        Search(sample.Parse("red|run", "").value(), {IndexReader(sample.index(), 0), budget, &*statistics}).value();
    for (const SearchHit& hit : result.hits) CHECK_GE(hit.score, 0);
  }
  if (const auto part = SearchResult::Decode(input); part.ok()) {
    const auto merged =
        MergeSearchParts(sample.Parse("*=>[KNN 2 @v $q]", "PARAMS 2 q ORIGIN SORTBY t").value(), {*part});
    CHECK(!merged.ok() || merged->hits.size() <= merged->total);
  }
}

}  // namespace
}  // namespace skein::storage::search

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace search = skein::storage::search;
  static search::QuerySample sample;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  search::FuzzSearch(sample, input);
  search::FuzzSearchParts(sample, input);
  return 0;
}

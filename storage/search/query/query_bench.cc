// Measures text and filter queries from their arguments to a page of ten hits. A document has 20 words, whose
// frequencies follow Zipf's law: w1 is in most documents, and w1000 in about one of 500.
#include <cmath>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "benchmark/benchmark.h"
#include "storage/search/index/index_testing.h"
#include "storage/search/query/search.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search {
namespace {

const Index& IndexOfSize(int64_t documents) {
  static std::map<int64_t, Index> indexes;
  const auto [entry, is_new] = indexes.try_emplace(documents, DefineIndex("i SCHEMA body TEXT tag TAG n NUMERIC"));
  std::mt19937 random(1);
  for (int64_t i = 0; is_new && i < documents; ++i) {
    std::string body;
    for (int word = 0; word < 20; ++word)
      body.append(" w").append(std::to_string(static_cast<int>(std::pow(50000, random() / 0x1p32))));
    PutHash(entry->second, std::to_string(i),
            {{"body", body}, {"tag", std::to_string(random() % 100)}, {"n", std::to_string(random() % 10000)}});
  }
  return entry->second;
}

void Measure(benchmark::State& state, const std::vector<std::string_view>& arguments) {
  const Index& index = IndexOfSize(state.range(0));
  uint64_t matches = 0;
  while (state.KeepRunning()) {
    QueryBudget budget;
    matches = Search(ParseSearch(index.definition(), arguments).value(), {IndexReader(index, 0), budget}).value().total;
  }
  state.counters["matches"] = static_cast<double>(matches);
}

void Sizes(benchmark::internal::Benchmark* run) { run->Arg(100'000)->Arg(1'000'000)->Unit(benchmark::kMicrosecond); }

BENCHMARK_CAPTURE(Measure, rare_word, {"w1000"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, frequent_word, {"w1"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, both_words, {"w1 w1000"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, any_word, {"w50|w500|w5000"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, phrase, {"\"w10 w20\""})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, prefix, {"w123*"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, infix, {"*1234*"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, fuzzy, {"%w12345%"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, tag, {"@tag:{7}"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, tag_and_range, {"@tag:{7} @n:[0 5000]"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, count_range, {"@n:[0 5000]", "LIMIT", "0", "0"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, all, {"*"})->Apply(Sizes);
BENCHMARK_CAPTURE(Measure, all_by_number, {"*", "SORTBY", "n"})->Apply(Sizes);

}  // namespace
}  // namespace skein::storage::search

BENCHMARK_MAIN();

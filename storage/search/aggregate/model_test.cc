// Compares random pipelines with a model that keeps a plain table, and applies each clause to all of it.
#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "storage/search/aggregate/store_testing.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search::aggregate {
namespace {

// The table always has the columns a, b and c. Its numbers are small integers, so plain arithmetic is exact.
class PipelineModel {
 public:
  explicit PipelineModel(uint64_t seed) : random_(seed) {}

  void Run() {
    for (int round = 0; round < 20; ++round) {
      for (int i = 0; i < (round == 0 ? 30 : 3); ++i) ChangeDocument();
      Begin();
      for (size_t steps = Below(6); steps > 0; --steps) AddStep();
      const std::string expected = Finish();
      ASSERT_EQ(store_.Describe(text_), expected) << text_;
      ASSERT_EQ(store_.Describe(text_, 2 + Below(4)), expected) << text_;
    }
    // With rounded terms, every digit must still be independent of the shards.
    const char* inexact = "* APPLY @a/7*10^(@b*3) AS x GROUPBY 0 REDUCE SUM 1 x REDUCE AVG 1 x REDUCE STDDEV 1 x";
    ASSERT_EQ(store_.Describe(inexact, 5), store_.Describe(inexact));
  }

 private:
  using Cell = std::optional<double>;
  using Table = std::vector<std::vector<Cell>>;
  static constexpr const char* kNames[] = {"a", "b", "c"};

  size_t Below(size_t limit) { return random_() % limit; }

  void ChangeDocument() {
    const std::string key = std::to_string(Below(40));
    documents_.erase(key);
    if (Below(5) == 0) return store_.Erase(key);
    constexpr const char* kNumbers[] = {"-3", "-1", "0", "1", "2", "10"};
    std::vector<FieldValue> pairs = {{"other", "x"}};
    for (const char* name : kNames) {
      const size_t choice = Below(7);
      documents_[key].push_back(choice < 6 ? Cell(std::stod(kNumbers[choice])) : Cell());
      if (choice < 6) pairs.push_back({name, kNumbers[choice]});
    }
    store_.SetHash(key, pairs);
  }

  // The field c is not in the schema, so it is loaded in batches.
  void Begin() {
    const bool all = Below(2) == 0;
    text_ = all ? "*" : "@a:[0\t+inf]";
    text_ += " WITHCURSOR LOAD 3 a b c APPLY @a AS a APPLY @b AS b APPLY +@c AS c";
    table_.clear();
    total_.reset();
    for (const auto& [key, row] : documents_)
      if (all || row[0] >= 0.0) table_.push_back(row);
  }

  std::string Finish() const {
    std::string text = fmt::format("{}:", total_.value_or(table_.size()));
    for (const auto& row : table_) {
      if (&row != &table_.front()) text += ';';
      for (size_t i = 0; i < 3; ++i)
        text += fmt::format(" {}={}", kNames[i], DescribeValue(row[i] ? Value::Number(*row[i]) : Value()));
    }
    return text;
  }

  static void Sort(Table& table, size_t column, bool descending) {
    std::stable_sort(table.begin(), table.end(), [&](const auto& left, const auto& right) {
      const Cell &x = left[column], &y = right[column];
      return x && (!y || (descending ? x > y : x < y));
    });
  }

  void AddStep() {
    const size_t kind = Below(5), x = Below(3), y = Below(3), z = Below(3);
    if (kind == 0) {
      text_ += fmt::format(" APPLY @{}-2*@{} AS {}", kNames[x], kNames[y], kNames[z]);
      for (auto& row : table_) row[z] = row[x] && row[y] ? Cell(*row[x] - 2 * *row[y]) : Cell();
    } else if (kind == 1) {
      text_ += fmt::format(" FILTER @{}>0||!@{}", kNames[x], kNames[y]);
      std::erase_if(table_, [&](const auto& row) { return !(row[x] > 0.0) && row[y].value_or(0) != 0; });
    } else if (kind == 2) {
      // The filter keeps a preceding LIMIT from being taken as the page of this sort.
      text_ += fmt::format(" FILTER 1 SORTBY 3 @{} {} @{}", kNames[x], z > 0 ? "DESC" : "ASC", kNames[y]);
      Sort(table_, y, false);
      Sort(table_, x, z > 0);
    } else if (kind == 3) {
      const size_t count = Below(15);
      text_ += fmt::format(" LIMIT {} {}", x, count);
      if (!total_) total_ = table_.size();
      table_.erase(table_.begin(), table_.begin() + std::min(x, table_.size()));
      table_.resize(std::min(count, table_.size()));
    } else {
      AddGrouping(x);
    }
  }

  void AddGrouping(size_t keys) {
    text_ += fmt::format(" GROUPBY {}", keys);
    for (size_t i = 0; i < keys; ++i) text_ += fmt::format(" @{}", kNames[i]);
    for (size_t i = keys; i > 0; --i) Sort(table_, i - 1, false);
    std::vector<Table> groups;
    for (const auto& row : std::exchange(table_, {})) {
      if (table_.empty() || !std::equal(row.begin(), row.begin() + keys, table_.back().begin())) {
        table_.push_back(row);
        groups.emplace_back();
      }
      groups.back().push_back(row);
    }
    constexpr const char* kReductions[] = {"COUNT 0",
                                           "COUNT_DISTINCT 1 {}",
                                           "SUM 1 {}",
                                           "FIRST_VALUE 1 {}",
                                           "FIRST_VALUE 4 {} BY c DESC",
                                           "STDDEV 1 {}",
                                           "AVG 1 {}",
                                           "MIN 1 {}",
                                           "MAX 1 {}",
                                           "QUANTILE 2 {} 0.75"};
    std::string to_integers;
    for (size_t column = keys; column < 3; ++column) {
      const size_t reduction = Below(std::size(kReductions)), input = Below(3);
      text_ += fmt::format(" REDUCE {} AS {}", fmt::format(fmt::runtime(kReductions[reduction]), kNames[input]),
                           kNames[column]);
      to_integers += fmt::format(" APPLY case(abs(@{0})<inf,floor(@{0}*4+1e-6),null) AS {0}", kNames[column]);
      for (size_t i = 0; i < groups.size(); ++i) {
        const Cell result = Reduce(kReductions[reduction], groups[i], input);
        table_[i][column] = result ? Cell(std::floor(*result * 4 + 1e-6)) : Cell();
      }
    }
    text_ += to_integers;
    total_.reset();
  }

  static Cell Reduce(std::string_view reduction, Table rows, size_t column) {
    if (reduction == "COUNT 0") return rows.size();
    if (reduction.ends_with("DESC")) Sort(rows, 2, true);
    if (reduction.starts_with("FIRST_VALUE")) return rows[0][column];
    Sort(rows, column, false);
    std::vector<double> numbers;
    for (const auto& row : rows)
      if (row[column]) numbers.push_back(*row[column]);
    const size_t n = numbers.size();
    const double sum = std::accumulate(numbers.begin(), numbers.end(), 0.0);
    double squares = 0;
    for (const double number : numbers) squares += std::pow(number - sum / n, 2);
    if (reduction.starts_with("COUNT_DISTINCT")) return std::unique(numbers.begin(), numbers.end()) - numbers.begin();
    if (reduction.starts_with("SUM")) return sum;
    if (reduction.starts_with("STDDEV")) return n < 2 ? 0 : std::sqrt(squares / (n - 1));
    if (n == 0) return std::nullopt;
    if (reduction.starts_with("AVG")) return sum / n;
    if (reduction.starts_with("QUANTILE")) return numbers[(3 * n - 1) / 4];
    return reduction.starts_with("MIN") ? numbers.front() : numbers.back();
  }

  std::mt19937_64 random_;
  TestStore store_{DefineIndex("i SCHEMA a NUMERIC b NUMERIC SORTABLE")};
  std::map<std::string, std::vector<Cell>> documents_;
  std::string text_;
  Table table_;
  std::optional<size_t> total_;
};

void RunPipelineModels(uint64_t first, uint64_t end) {
  for (uint64_t seed = first; seed < end; ++seed) ASSERT_NO_FATAL_FAILURE(PipelineModel(seed).Run()) << "seed " << seed;
}

TEST(AggregateModel, FewSeeds) { RunPipelineModels(0, 5); }
TEST(AggregateModel, ManySeeds) { RunPipelineModels(5, 150); }

}  // namespace
}  // namespace skein::storage::search::aggregate

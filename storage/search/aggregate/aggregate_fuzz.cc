// Uses the first line of the input both as an expression and as the arguments of FT.AGGREGATE. Several shards must
// give the same result as one. The rest of the input says which bytes of a partial result to damage.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "storage/search/aggregate/store_testing.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search::aggregate {
namespace {

constexpr QueryLimits kFuzzLimits{.memory = 1 << 20, .work = 20'000};

struct FuzzStore : TestStore {
  FuzzStore() : TestStore(DefineIndex("i SCHEMA n NUMERIC t TAG SORTABLE s TEXT g GEO")) {
    SetHash("a", {{"n", "0.1"}, {"t", "X,y"}, {"s", "red fox"}, {"g", "2,48"}});
    SetHash("b", {{"n", "-1e300"}, {"t", ""}, {"e", "\xff"}});
    SetHash("c", {{"n", "1709211723"}, {"t", "y"}, {"s", "2024"}});
    SetHash("d", {{"s", "fox"}});
  }
};

std::optional<std::string> EncodedResult(TestStore& store, const Request& request, size_t shards) {
  QueryBudget budget(kFuzzLimits);
  const absl::StatusOr<Result> result = store.Run(request, shards, budget);
  CHECK_EQ(budget.memory(), 0u);
  if (absl::IsResourceExhausted(result.status())) return std::nullopt;
  if (!result.ok()) return "error";
  PartEncoder out;
  out.Integer(result->total);
  for (const Row& row : result->rows) row.Encode(out);
  return std::move(out).Finish();
}

void FuzzRequest(const std::vector<std::string_view>& arguments, std::string_view damage) {
  static FuzzStore store;
  const absl::StatusOr<Request> request = ParseRequest(store.index().definition(), arguments);
  CHECK(request.status().message().find_first_of("\r\n") == std::string::npos);
  if (!request.ok()) return;
  const auto whole = EncodedResult(store, *request, 1), merged = EncodedResult(store, *request, 2);
  CHECK(!whole || !merged || whole == merged);

  QueryBudget budget(kFuzzLimits);
  Pipeline pipeline(*request, budget);
  store.RunScan(pipeline);
  absl::StatusOr<std::string> part = pipeline.EncodePart();
  if (!part.ok()) return;
  for (size_t i = 0, at = 0; i + 1 < damage.size(); i += 2) {
    at = (at + static_cast<uint8_t>(damage[i])) % part->size();
    (*part)[at] = damage[i + 1];
  }
  const bool accepted = pipeline.MergePart(*part).ok();
  CHECK(!std::move(pipeline).Finish().ok() || accepted);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size), line = input.substr(0, input.find('\n'));
  const std::string_view damage = input.substr(std::min(size, line.size() + 1));
  FuzzRequest({"*", "APPLY", line, "PARAMS", "2", "p", "1"}, damage);
  FuzzRequest(SplitAtSpaces(line), damage);
  return 0;
}

}  // namespace skein::storage::search::aggregate

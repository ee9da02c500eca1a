// Whatever a saved graph contains, the index stays consistent, answers completely, and finishes its maintenance.
#include <cstdint>
#include <string>
#include <string_view>

#include "glog/logging.h"
#include "storage/base/murmur.h"
#include "storage/search/vector/saved_graph.h"
#include "storage/search/vector/vector_testing.h"

namespace skein::storage::search::ann {
namespace {

constexpr uint32_t kVectors = 24;

// A fuzzer cannot guess checksums, so this builds well-formed records in which one input byte selects each vector.
std::string RecordsFrom(const VectorSpec& spec, std::string_view input) {
  std::string records;
  size_t at = 0;
  const auto next = [&]() -> uint8_t { return at < input.size() ? input[at++] : 0; };
  const auto put = [&](uint64_t number, size_t bytes) {
    records.append(reinterpret_cast<const char*>(&number), bytes);
    return number;
  };
  const auto put_vector = [&] { put(MurmurHash64A(SeededVector(spec, next() % (kVectors + 2)), 0), 8); };
  while (at < input.size()) {
    put_vector();
    for (uint64_t levels = put(1 + next() % 4, 1); levels > 0; --levels) {
      for (uint64_t count = put(next() % (2 * spec.m + 1), 2); count > 0; --count) put_vector();
    }
  }
  return records;
}

void CheckAnswers(const VectorIndex& index) {
  index.CheckInvariants();
  const std::string vector = SeededVector(index.spec(), 0);
  CHECK(index.Nearest({.vector = vector, .ef_runtime = 1, .strategy = VectorStrategy::kWalk}, 5)->hits.size() == 5);
}

void LoadAndUse(std::string_view input) {
  VectorSpec spec = SmallSpec(2);
  spec.m = 2;
  VectorIndex index(spec);
  std::string header = SaveBlocks(index).front();
  header.resize(header.size() - sizeof(uint64_t));
  Fill(&index, 0, kVectors);
  index.LoadGraph(input).IgnoreError();
  for (std::string block : {header + std::string(input), header + RecordsFrom(spec, input)}) {
    SealGraphBlock(&block);
    const size_t unlinked = index.Stats().unlinked;
    CHECK(index.LoadGraph(block).ok() || index.Stats().unlinked == unlinked);
  }
  CheckAnswers(index);
  for (uint32_t document = 0; document < kVectors; document += 3) index.Remove(document);
  CHECK(!index.Maintain(2 * kVectors));
  CheckAnswers(index);
}

}  // namespace
}  // namespace skein::storage::search::ann

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::storage::search::ann::LoadAndUse({reinterpret_cast<const char*>(data), size});
  return 0;
}

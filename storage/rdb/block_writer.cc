#include "storage/rdb/block_writer.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/rdb/listpack_builder.h"
#include "storage/values/list_element.h"

namespace skein::storage {
namespace {

// Below the sizes whose back lengths differ between servers.
constexpr size_t kMaxBlockElement = 16'000;

size_t LongestElement(const Entry& entry) {
  size_t longest = 0;
  if (entry.type() == ValueType::kHash) {
    Hash(entry).ForEach([&](const FieldValue& pair) {
      longest = std::max({longest, pair.field.size(), pair.value.size()});
    });
  } else {
    SortedSet(entry).ForEach([&](const ScoredMember& at) { longest = std::max(longest, at.member.size()); });
  }
  return longest;
}

void AddScore(double score, ListpackBuilder* block) {
  constexpr double kMaxExactInteger = 0x1p53;
  if (std::abs(score) <= kMaxExactInteger && score == std::trunc(score) && (score != 0 || !std::signbit(score))) {
    return block->Number(static_cast<uint64_t>(static_cast<int64_t>(score)));
  }
  char text[32];
  block->Element(ListElement::Of(std::string_view(text, std::to_chars(text, text + sizeof(text), score).ptr)));
}

// The width of an integer and their count, four bytes each, and the integers in ascending order.
void WriteIntset(const Set& set, CompressionLuck* luck, RdbWriter* writer) {
  std::vector<int64_t> numbers;
  numbers.reserve(set.size());
  set.ForEach([&numbers](std::string_view member) { numbers.push_back(ListElement::Of(member).number()); });
  const auto width_of = [](int64_t n) -> uint32_t {
    return n == static_cast<int16_t>(n) ? 2 : n == static_cast<int32_t>(n) ? 4 : 8;
  };
  const uint32_t width = std::max(width_of(numbers.front()), width_of(numbers.back()));
  const size_t size = 2 * sizeof(uint32_t) + numbers.size() * width;
  // Each integer is written with eight bytes, of which the next one overwrites the surplus.
  std::string bytes(size + sizeof(int64_t), '\0');
  char* at = PutLittle(PutLittle(bytes.data(), width), static_cast<uint32_t>(numbers.size()));
  for (const int64_t number : numbers) {
    PutLittle(at, number);
    at += width;
  }
  writer->String(std::string_view(bytes).substr(0, size), luck);
}

}  // namespace

// Values with these encodings are not trees, so a snapshot can read them more than once.
bool SuitsBlock(const Entry& entry) {
  if (entry.type() == ValueType::kSet) {
    return entry.encoding() == Encoding::kIntSet && GainsFromBlock(Set(entry).size(), /*bytes=*/0);
  }
  if (entry.encoding() != Encoding::kListPack) return false;
  const uint64_t size = entry.type() == ValueType::kHash ? Hash(entry).size() : SortedSet(entry).size();
  return GainsFromBlock(size, entry.memory_usage() - entry.key().size()) &&
         (entry.memory_usage() <= kMaxBlockElement || LongestElement(entry) <= kMaxBlockElement);
}

void WriteBlock(const Entry& entry, CompressionLuck* luck, RdbWriter* writer) {
  if (entry.type() == ValueType::kSet) return WriteIntset(Set(entry), luck, writer);
  ListpackBuilder block(/*short_backlen=*/false);
  if (entry.type() == ValueType::kHash) {
    Hash(entry).ForEach([&block](const FieldValue& pair) {
      block.Element(ListElement::Of(pair.field));
      block.Element(ListElement::Of(pair.value));
    });
  } else {
    SortedSet(entry).ForEach([&block](const ScoredMember& at) {
      block.Element(ListElement::Of(at.member));
      AddScore(at.score, &block);
    });
  }
  block.Write(luck, writer);
}

}  // namespace skein::storage

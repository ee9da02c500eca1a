// A collection that is built from a listpack in one pass must equal one that is built an element at a time.
#include <algorithm>
#include <cstdlib>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/rdb_testing.h"

namespace skein::storage {
namespace {

using CollectionWords = std::vector<std::string>;

std::string LowBytes(uint64_t number, size_t size) { return {reinterpret_cast<const char*>(&number), size}; }
std::string WideLength(size_t size) { return "\x80" + LowBytes(__builtin_bswap32(static_cast<uint32_t>(size)), 4); }
std::string WithLength(const std::string& text) { return WideLength(text.size()) + text; }

// Every third number is written as a text.
std::string ListpackOfWords(const CollectionWords& words) {
  std::string body;
  for (size_t i = 0; i < words.size(); ++i) {
    int64_t number = 0;
    const std::string element = i % 3 != 0 && ParseCanonicalInteger(words[i], &number)
                                    ? "\xf4" + LowBytes(number, 8)
                                    : "\xf0" + LowBytes(words[i].size(), 4) + words[i];
    const size_t size = element.size();
    body += element + (size < 128 ? LowBytes(size, 1) : LowBytes(size >> 7, 1) + LowBytes(size | 128, 1));
  }
  return WithLength(LowBytes(body.size() + 7, 4) + LowBytes(words.size(), 2) + body + "\xff");
}

// The value's memory, encoding and ordered content once a shard has taken it, or the error.
std::string AsLoaded(uint8_t form, const std::string& value, const CollectionWords& words) {
  PayloadStorage storage;
  absl::StatusOr<RdbItem> item = DecodeDumpPayload(Payload(LowBytes(form, 1) + value, 12), &storage);
  if (!item.ok()) return MessageOf(item.status());
  const ValueTypeRow& row = RowOf(item->type);
  const EntryPtr entry(row.apply_limits(EntryOps::CopyAs(item->entry, "key"), ValueLimits()));
  item->entry = entry.get();
  std::string found;
  for (const std::string& word : words) {
    if (item->type == ValueType::kHash) found += Hash(*entry).Contains(word) ? 'y' : 'n';
    if (item->type == ValueType::kSet) found += Set(*entry).Contains(word) ? 'y' : 'n';
    if (item->type == ValueType::kSortedSet) found += SortedSet(*entry).Contains(word) ? 'y' : 'n';
  }
  return std::to_string(entry->memory_usage()) + " " + std::to_string(static_cast<int>(row.encoding(*entry))) + found +
         EncodeDumpPayload(*item, {.compress = false});
}

class OnePass : public ::testing::Test {
 protected:
  static constexpr size_t kRounds = 120;

  // Numbers of all widths and texts around the limits. Some rounds have a duplicate.
  CollectionWords Draw(size_t round) {
    constexpr size_t kCounts[] = {128, 512, 513, 1025}, kLengths[] = {0, 64, 65, 118, 119, 120, 221, 223, 224, 1025};
    CollectionWords words(round < std::size(kCounts) ? kCounts[round] : 1 + random_() % 30);
    for (std::string& word : words) {
      const auto number = static_cast<int64_t>(random_());
      word = std::to_string(number >> random_() % (words.size() > 30 ? 30 : 60));
      if (round % 4 != 0 && random_() % 2 == 0) word.insert(0, "0");
    }
    if (round % 3 == 1) words[random_() % words.size()].assign(kLengths[round % std::size(kLengths)], 'x');
    if (round % 7 == 6) words.push_back(words[random_() % words.size()]);
    return words;
  }
  static std::string Plain(const CollectionWords& words, size_t each = 1) {
    std::string value = WideLength(words.size() / each);
    for (const std::string& word : words) value += WithLength(word);
    return value;
  }

  std::mt19937_64 random_{1};
};

TEST_F(OnePass, ListsAndSets) {
  for (size_t round = 0; round < kRounds; ++round) {
    const CollectionWords words = Draw(round);
    const std::string packed = ListpackOfWords(words);
    ASSERT_EQ(AsLoaded(rdb::kTypeListQuicklist2, "\1\2" + packed, {}), AsLoaded(rdb::kTypeList, Plain(words), {}));
    ASSERT_EQ(AsLoaded(rdb::kTypeSetListpack, packed, words), AsLoaded(rdb::kTypeSet, Plain(words), words));
  }
}

TEST_F(OnePass, Intsets) {
  for (size_t round = 0; round < kRounds; ++round) {
    std::vector<int64_t> numbers(round == 1 ? 1025 : 1 + round % 9);
    for (int64_t& number : numbers) number = static_cast<int64_t>(random_()) >> round % 64;
    if (round % 5 != 0) std::ranges::sort(numbers);
    CollectionWords words;
    std::string intset = LowBytes(8, 4) + LowBytes(numbers.size(), 4);
    for (const int64_t number : numbers) {
      words.push_back(std::to_string(number));
      intset += LowBytes(number, 8);
    }
    ASSERT_EQ(AsLoaded(rdb::kTypeSetIntset, WithLength(intset), words), AsLoaded(rdb::kTypeSet, Plain(words), words));
  }
}

TEST_F(OnePass, Hashes) {
  for (size_t round = 0; round < kRounds; ++round) {
    const CollectionWords fields = Draw(round);
    CollectionWords words;
    for (const std::string& field : fields) words.insert(words.end(), {field, fields[random_() % fields.size()]});
    ASSERT_EQ(AsLoaded(rdb::kTypeHashListpack, ListpackOfWords(words), fields),
              AsLoaded(rdb::kTypeHash, Plain(words, 2), fields));
    words.pop_back();
    ASSERT_EQ(AsLoaded(rdb::kTypeHashListpack, ListpackOfWords(words), {}), "Bad data format");
  }
}

TEST_F(OnePass, SortedSets) {
  const CollectionWords scores = {"0", "-1", "300", "-0", "1.5", "9007199254740993", "inf", "-inf"};
  for (size_t round = 0; round < kRounds; ++round) {
    const CollectionWords members = Draw(round);
    std::vector<std::pair<std::string, std::string>> pairs;
    pairs.reserve(members.size());
    for (const std::string& member : members) pairs.emplace_back(member, scores[random_() % (1 + round % 8)]);
    const auto rank = [](const auto& pair) { return std::pair(std::stod(pair.second), pair.first); };
    if (round % 5 != 4) std::ranges::sort(pairs, {}, rank);
    CollectionWords words;
    std::string plain = WideLength(pairs.size());
    for (const auto& [member, score] : pairs) {
      words.insert(words.end(), {member, score});
      plain.append(WithLength(member)).append(LowBytes(score.size(), 1)).append(score);
    }
    ASSERT_EQ(AsLoaded(rdb::kTypeSortedSetListpack, ListpackOfWords(words), members),
              AsLoaded(rdb::kTypeSortedSetText, plain, members));
  }
  for (const CollectionWords& words : {CollectionWords{"a", "nan"}, {"a", ""}, {"a", "1x"}, {"a", "1", "b"}}) {
    EXPECT_EQ(AsLoaded(rdb::kTypeSortedSetListpack, ListpackOfWords(words), {}), "Bad data format");
  }
}

}  // namespace
}  // namespace skein::storage

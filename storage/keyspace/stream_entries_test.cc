#include "storage/keyspace/stream_entries.h"

#include <xxhash.h>

#include <algorithm>
#include <deque>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

struct PlainStreamEntry {
  StreamId id;
  std::vector<std::string> words;
};
using PlainStream = std::deque<PlainStreamEntry>;

void AppendPlain(StreamEntries& entries, const PlainStreamEntry& plain) {
  entries.Append(plain.id, std::vector<std::string_view>(plain.words.begin(), plain.words.end()));
}

std::string RandomStreamValue(std::mt19937_64& random) {
  static constexpr const char* kEdges[] = {"",
                                           "-",
                                           "-0",
                                           "00",
                                           "01",
                                           "-01",
                                           "+1",
                                           "1 ",
                                           "99",
                                           "100",
                                           "1.5",
                                           "\xff",
                                           "-9999999999999999999",
                                           "18446744073709551616"};
  const uint64_t choice = random() % 1000, bits = random();
  if (choice < 200) return kEdges[bits % std::size(kEdges)];
  if (choice < 700) return (choice < 350 ? "-" : "") + std::to_string(bits >> random() % 64);
  return std::string(bits % (choice < 990 ? 150 : choice < 998 ? 5000 : 80000), 'v');
}

PlainStreamEntry RandomStreamEntry(std::mt19937_64& random, StreamId last, uint64_t shapes) {
  PlainStreamEntry plain{*last.Next(), {}};
  const auto some = [&random](int least_shift) {
    const uint64_t bits = random();
    return bits >> (least_shift + random() % (64 - least_shift));
  };
  if (random() % 3 == 0) plain.id = {last.ms + 1 + some(16), some(0)};
  const uint64_t shape = random() % shapes;
  for (uint64_t i = 0; i <= shape % 4; ++i) {
    plain.words.push_back(shape == 9 ? RandomStreamValue(random) : std::to_string(shape + i));
    plain.words.push_back(RandomStreamValue(random));
  }
  return plain;
}

void ExpectSameEntry(const StreamEntry& entry, const PlainStreamEntry& plain) {
  std::vector<std::string_view> words;
  std::string storage, released;  // the form whose hash is the digest
  entry.AppendWords(&words, &storage);
  ASSERT_TRUE(entry.id() == plain.id && std::ranges::equal(words, plain.words));
  const auto put = [&released](uint64_t number) {
    for (; number > 127; number /= 128) released += static_cast<char>(128 + number % 128);
    released += static_cast<char>(number);
  };
  for (const uint64_t number : {plain.id.ms, plain.id.sequence, entry.words()}) put(number);
  const size_t head = released.size();
  for (const std::string& word : plain.words) {
    put(word.size());
    released += word;
  }
  ASSERT_EQ(entry.bytes(), released.size() - head);
  ASSERT_EQ(entry.Digest(7).low, XXH3_128bits_withSeed(released.data(), released.size(), 7).low64);
}

void ExpectSameEntries(const StreamEntries& entries, const PlainStream& model) {
  ASSERT_EQ(entries.size(), model.size());
  StreamEntries fresh;
  size_t at = 0;
  entries.ForEach(0, model.size(), [&](const StreamEntry& entry) {
    ExpectSameEntry(entry, model[at]);
    AppendPlain(fresh, model[at++]);
  });
  entries.ForEachBackwards(0, model.size(), [&](const StreamEntry& entry) {
    --at;
    ASSERT_TRUE(entries.IndexOf(entry.id()) == at && entries.CountBelow(*entry.id().Next()) == at + 1);
  });
  EXPECT_EQ(entries.packed_bytes(), fresh.packed_bytes());
  EXPECT_LE(entries.bytes(), fresh.bytes() * 3 / 2 + 8192);
}

TEST(StreamEntries, HoldWhatADequeHoldsAndLeaveCopiesAlone) {
  for (const uint64_t shapes : {1, 5, 60}) {
    std::mt19937_64 random(shapes);
    StreamEntries entries, copy;
    PlainStream model, copied;
    const auto erase = [&](size_t first, size_t most) {
      const size_t last = std::min(first + most, model.size());
      const StreamId id = model[first].id;
      entries.Erase(first, last);
      model.erase(model.begin() + first, model.begin() + last);
      ASSERT_TRUE(!entries.IndexOf(id) && entries.CountBelow(id) == first);
    };
    for (int round = 0; round < 30 && !HasFailure(); ++round) {
      for (uint64_t left = 1 + random() % (round % 3 == 0 ? 1500 : 30); left > 0; --left) {
        model.push_back(RandomStreamEntry(random, model.empty() ? StreamId() : model.back().id, shapes));
        AppendPlain(entries, model.back());
      }
      const uint64_t where = random() % 4, most = random() % 3 == 0 ? 800 : 2;
      for (const size_t left = random() % model.size(); model.size() > left;) {
        const size_t first = where == 0 ? 0 : where == 1 ? model.size() - 1 : random() % model.size();
        erase(first, 1 + random() % most);
      }
      Relocator relocator(20, Relocator::Moves::kAll);
      entries.Relocate(&relocator);
      ExpectSameEntries(entries, model);
      if (round % 4 != 0) continue;
      ExpectSameEntries(copy, copied);
      copy = entries;
      copied = model;
    }
    entries.Erase(0, entries.size());
    EXPECT_EQ(entries.bytes() + entries.packed_bytes(), 0u);
  }
}

TEST(StreamEntries, StoreFieldNamesOnceAndReturnTheMemoryOfErasedEntries) {
  StreamEntries entries;
  for (uint64_t i = 0; i < 20000; ++i) {
    AppendPlain(entries, {{1'700'000'000'000 + i, 0}, {i % 2 == 0 ? "temperature" : "humidity", std::to_string(i)}});
  }
  EXPECT_LT(entries.bytes(), entries.size() * 10);
  for (uint64_t i = 1; i < entries.size(); ++i) entries.Erase(i, i + 4);
  EXPECT_LT(entries.bytes(), entries.size() * 13);
  entries.Erase(0, entries.size() - 3);
  EXPECT_LT(entries.bytes(), 200u);
}

TEST(StreamEntries, LargeEntriesPassThroughAShortStreamWithoutMoving) {
  StreamEntries entries;
  std::vector<const char*> addresses;
  const auto address_at = [&entries](uint64_t index) {
    const char* address = nullptr;
    entries.At(index).ForEachPair([&address](std::string_view, std::string_view value) { address = value.data(); });
    return address;
  };
  for (uint64_t i = 0; i < 30; ++i) {
    AppendPlain(entries, {{1, i}, {"f", std::string(1000, 'v')}});
    addresses.push_back(address_at(entries.size() - 1));
    if (entries.size() > 3) entries.Erase(0, 1);
    if (i < 10) continue;
    EXPECT_TRUE(address_at(0) == addresses[i - 2]);
    EXPECT_LT(entries.bytes(), 3500u);
  }
}

TEST(StreamEntries, ALongRangeIsLeftToBeFreedInSteps) {
  StreamEntries entries;
  for (uint64_t i = 0; i < 4000; ++i) AppendPlain(entries, {{1, i}, {"f", std::string(2000, 'v')}});
  StreamEntries remains = entries.Erase(10, 3990).value();
  EXPECT_GT(remains.bytes(), 3950 * 2000u);
  EXPECT_LT(entries.bytes(), 30 * 2000u);
  int steps = 0;
  for (size_t budget = 10; remains.DropSome(&budget); budget = 10) ++steps;
  EXPECT_GT(steps, 50);
  EXPECT_EQ(entries.IdAt(10).sequence, 3990u);
}

}  // namespace
}  // namespace skein::storage

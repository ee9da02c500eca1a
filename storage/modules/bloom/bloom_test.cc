// The bitmap and the error rate. The commands and formats are tested in tests/e2e/commands/test_bloom.py.
#include <deque>
#include <optional>
#include <random>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "storage/base/murmur.h"
#include "storage/modules/bloom/filter.h"
#include "storage/modules/bloom/paged_bits.h"
#include "storage/modules/module_testing.h"
#include "storage/modules/registry.h"

namespace skein::storage {
namespace {

struct ModelBits {
  void CheckAndDrop() {
    std::string read;
    bits.Read(0, model.size(), [&](std::string_view part) { read += part; });
    EXPECT_TRUE(read == model);
    for (bool more = true; more;) more = bits.DropSome();
  }

  PagedBits bits;
  std::string model;
};

TEST(PagedBits, FollowsAModelAndLeavesItsSharesAlone) {
  std::mt19937_64 random(1);
  for (const size_t initial : {3000, 900'000}) {
    ModelBits live{{}, std::string(initial, '\0')};
    std::deque<ModelBits> shares;
    uint64_t cursor = 0;
    for (int round = 0; round < 30; ++round) {
      std::jthread reader;
      if (!shares.empty() && random() % 2 == 0) {
        reader = std::jthread([share = shares.front()]() mutable { share.CheckAndDrop(); });
        shares.pop_front();
      }
      live.model.append(random() % 1500, '\0');
      const size_t size = live.model.size();
      for (uint64_t n = random() % 1500; n > 0; --n) {
        const uint64_t bit = size * 8 - 1 - random() % (n % 2 == 0 ? size * 8 : 20000);
        ASSERT_EQ(live.bits.Test(bit), (live.model[bit / 8] >> bit % 8 & 1) != 0);
        live.bits.Set(bit, size);
        live.model[bit / 8] |= static_cast<char>(1 << bit % 8);
      }
      const std::string bytes(random() % 3000, static_cast<char>(round % 3));
      const size_t offset = random() % (size - bytes.size());
      live.bits.Write(offset, bytes, size);
      live.model.replace(offset, bytes.size(), bytes);
      Relocator relocator(500, Relocator::Moves::kAll);
      cursor = live.bits.Relocate(cursor, &relocator);
      if (random() % 3 == 0) shares.emplace_back(live).bits.Share();
    }
    live.CheckAndDrop();
    for (ModelBits& share : shares) share.CheckAndDrop();
  }
}

// With all layers full.
double MeasuredErrorRate(const BloomOptions& options, uint32_t layers, int lookups) {
  TestValue value(BloomType());
  BloomFilter::Create(value, BloomHeader::New(options).value());
  int item = 0, positives = 0;
  for (uint32_t i = 0; i < layers; ++i) {
    if (i > 0) BloomFilter::Grow(value, BloomHeader(value.view()).NextLayer().value());
    while (BloomHeader(value.view()).room() > 0) BloomFilter::Add(value.bytes(), std::to_string(++item));
  }
  const BloomFilter filter(value.view());
  for (int i = 0; i < lookups; ++i) positives += filter.Contains({filter, std::to_string(++item)}) ? 1 : 0;
  return static_cast<double>(positives) / lookups;
}

TEST(BloomFilter, StaysWithinItsErrorRate) {
  for (const auto& seed : {std::optional<BloomSeed>(), std::optional(BloomSeed{1})}) {
    for (const double rate : {0.25, 0.02, 0.002}) {
      for (const uint64_t capacity : {1, 10, 100}) {
        for (const uint32_t expansion : {1, 2}) {
          const BloomOptions options{
              .capacity = capacity, .error = rate / 2, .expansion = expansion, .seed = seed, .strict = true};
          EXPECT_LE(MeasuredErrorRate(options, expansion == 1 ? 20 : 7, static_cast<int>(200 / rate)), rate)
              << capacity << " " << expansion << " " << seed.has_value();
        }
      }
    }
  }
}

// No recorded filter uses this hash, so it is checked with SMHasher's verification procedure.
TEST(MurmurHash32, HasItsVerificationValue) {
  std::string key, hashes;
  for (uint32_t i = 0; i < 256; ++i) {
    const uint32_t hash = MurmurHash32(key, 256 - i);
    hashes.append(reinterpret_cast<const char*>(&hash), sizeof(hash));
    key += static_cast<char>(i);
  }
  EXPECT_EQ(MurmurHash32(hashes, 0), 0x27864c1eu);
}

}  // namespace
}  // namespace skein::storage

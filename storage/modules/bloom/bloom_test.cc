// The bitmap against a model. The commands and formats are tested in tests/e2e/test_bloom.py.
#include <deque>
#include <random>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "storage/base/murmur.h"
#include "storage/modules/bloom/paged_bits.h"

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

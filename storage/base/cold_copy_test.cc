#include "storage/base/cold_copy.h"

#include <algorithm>
#include <random>
#include <vector>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

void ExpectExactCopies(auto copy) {
  std::minstd_rand random(1);
  for (const size_t size : {1, 63, 64, 65, 2047, 2048, 2049, 2112, 2113, 8191, 8192, 14328, 65536}) {
    std::vector<char> from(size);
    for (char& byte : from) byte = static_cast<char>(1 + random() % 255);
    for (size_t offset = 64; offset < 128; ++offset) {
      std::vector<char> to(offset + size + 64), expected = to;
      std::copy(from.begin(), from.end(), &expected[offset]);
      copy(&to[offset], from.data(), size);
      ASSERT_TRUE(to == expected) << size << " bytes at offset " << offset;
    }
  }
}

TEST(ColdCopies, StreamingWritesExactlyTheRangeAtEveryAlignment) {
  ExpectExactCopies([](auto... range) { CopyToColdMemory(range..., ColdCopy::kStreamed); });
}

TEST(ColdCopies, PrefetchingWritesExactlyTheRangeAtEveryAlignment) {
  ExpectExactCopies([](auto... range) { CopyToColdMemory(range..., ColdCopy::kPrefetched); });
}

TEST(ColdCopies, TheDefaultMethodWritesExactlyTheRangeAtEveryAlignment) {
  ExpectExactCopies([](auto... range) { CopyToColdMemory(range...); });
}

}  // namespace
}  // namespace skein::storage

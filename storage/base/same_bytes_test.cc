#include "storage/base/same_bytes.h"

#include <numeric>
#include <vector>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(SameBytes, FindsADifferenceAtEveryPositionOfEverySize) {
  for (size_t size = 0; size <= 40; ++size) {
    std::vector<char> a(size);  // exactly that long, so that a sanitizer sees a read beyond the end
    std::iota(a.begin(), a.end(), 'A');
    std::vector<char> b = a;
    EXPECT_TRUE(SameBytes({a.data(), size}, {b.data(), size})) << size;
    for (size_t at = 0; at < size; ++at) {
      EXPECT_FALSE(SameBytes({a.data(), size}, {b.data(), at})) << size << " " << at;
      b[at] = '!';
      EXPECT_FALSE(SameBytes({a.data(), size}, {b.data(), size})) << size << " " << at;
      b[at] = a[at];
    }
  }
}

}  // namespace
}  // namespace skein::storage

#include "storage/base/address_space.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>

namespace skein::storage {
namespace {

TEST(AddressSpace, KeepsItsMeasurementWithoutDescriptors) {
  rlimit space{};
  rlimit files{};
  ASSERT_EQ(getrlimit(RLIMIT_AS, &space), 0);
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &files), 0);
  const rlimit limited{std::min(space.rlim_cur, rlim_t{1} << 60), space.rlim_max};
  const rlimit no_files{0, files.rlim_max};

  ASSERT_EQ(setrlimit(RLIMIT_AS, &limited), 0);
  rlimit applied{};
  ASSERT_EQ(getrlimit(RLIMIT_AS, &applied), 0);
  if (applied.rlim_cur != limited.rlim_cur) GTEST_SKIP() << "an emulator ignores RLIMIT_AS";
  const size_t before = MeasureAddressSpace();
  setrlimit(RLIMIT_NOFILE, &no_files);
  const size_t after = MeasureAddressSpace();
  setrlimit(RLIMIT_NOFILE, &files);
  setrlimit(RLIMIT_AS, &space);
  MeasureAddressSpace();

  EXPECT_LT(before, limited.rlim_cur);
  EXPECT_EQ(after, before);
}

}  // namespace
}  // namespace skein::storage

#include "storage/base/epochs.h"

#include <atomic>
#include <cstdlib>
#include <optional>
#include <thread>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

TEST(Epochs, MemoryIsKeptOnlyForSectionsThatBeganBeforeItWasRetired) {
  EpochReader early, late, idle;
  RetiredMemory retired;
  std::optional<EpochReader::Section> before(&early);
  retired.Add(std::malloc(64), 64);
  retired.Collect();
  EXPECT_EQ(retired.bytes(), 64u);
  const EpochReader::Section after(&late);
  retired.Add(std::malloc(64), 64);
  retired.Collect();
  EXPECT_EQ(retired.bytes(), 128u);
  before.reset();
  retired.Collect();
  EXPECT_EQ(retired.bytes(), 64u);
}

TEST(Epochs, AtTheLimitTheOwnerWaitsForAStalledReader) {
  EpochReader reader;
  std::optional<EpochReader::Section> section(&reader);
  RetiredMemory retired;
  for (size_t i = 1; i < RetiredMemory::kLimit / 64; ++i) retired.Add(std::malloc(64), 64);
  ASSERT_EQ(retired.bytes(), RetiredMemory::kLimit - 64);
  std::atomic<bool> ended{false};
  const std::jthread thread([&] {
    ended = true;
    section.reset();
  });
  retired.Add(std::malloc(64), 64);
  EXPECT_TRUE(ended);
  EXPECT_EQ(retired.bytes(), 0u);
}

}  // namespace
}  // namespace skein::storage

#include "node/net/client_memory.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "node/util/available_memory.h"

namespace skein::node {
namespace {

class ClientMemoryTest : public testing::Test {
 protected:
  static constexpr size_t kMb = 1u << 20;
  bool Reserves(size_t bytes, bool exempt = false) {
    return ClientMemory::Reservation(&memory_, exempt).GrowTo(bytes, 0);
  }

  std::vector<uint64_t> evicted_;
  ClientMemory memory_{[] { return size_t{0}; },
                       [this](const ClientMemory::Account& a) { evicted_.push_back(a.client); }};
  ClientMemory::Account first_{.client = 1}, second_{.client = 2};
};

TEST_F(ClientMemoryTest, EvictsOnlyTheLargestAndOnlyOnce) {
  memory_.Configure(10 * kMb);
  EXPECT_TRUE(memory_.Update(&first_, 8 * kMb));
  EXPECT_TRUE(memory_.Update(&second_, 3 * kMb));
  EXPECT_FALSE(memory_.Update(&first_, 9 * kMb));
  EXPECT_TRUE(memory_.Update(&second_, 10 * kMb));
  EXPECT_EQ(evicted_, std::vector<uint64_t>{1});
}

TEST_F(ClientMemoryTest, EvictedMemoryCountsUntilItIsFreed) {
  EXPECT_FALSE(memory_.Update(&first_, 40 * kMb));
  EXPECT_FALSE(Reserves(20 * kMb));
  EXPECT_FALSE(memory_.Update(&second_, 20 * kMb));
  memory_.Update(&first_, 0);
  memory_.Update(&second_, 0);
  EXPECT_TRUE(Reserves(ClientMemory::kMinAutomaticLimit));
}

TEST_F(ClientMemoryTest, ConcurrentRepliesShareTheLimit) {
  memory_.Configure(10 * kMb);
  ClientMemory::Reservation large(&memory_, /*exempt=*/false);
  EXPECT_TRUE(large.GrowTo(10 * kMb, 0));
  EXPECT_TRUE(Reserves(kMb));
  EXPECT_FALSE(Reserves(5 * kMb));
  large.Release();
  EXPECT_TRUE(Reserves(5 * kMb));
}

TEST_F(ClientMemoryTest, ExemptRepliesObeyOnlyTheAutomaticLimit) {
  memory_.Configure(kMb);
  EXPECT_FALSE(Reserves(20 * kMb));
  EXPECT_TRUE(Reserves(20 * kMb, /*exempt=*/true));
  EXPECT_FALSE(Reserves(40 * kMb, /*exempt=*/true));
}

TEST(AvailableMemory, IsTheLeastOfMachineAndCgroups) {
  const std::string root = testing::TempDir() + "available-memory-" + std::to_string(getpid());
  const auto write = [&](const std::string& path, const char* text) {
    std::filesystem::create_directories(std::filesystem::path(root + path).parent_path());
    std::ofstream(root + path) << text;
  };
  write("/proc/meminfo", "MemTotal: 900 kB\nMemAvailable:   100 kB\n");
  write("/proc/self/status", "Name: node\nVmRSS:\t1 kB\n");
  write("/proc/self/cgroup", "4:memory:/not/mounted\n0::/slice/unit\n");
  write("/sys/fs/cgroup/slice/unit/memory.max", "max\n");
  EXPECT_EQ(AvailableMemory(root), 102400u);
  write("/sys/fs/cgroup/slice/memory.max", "9024\n");
  EXPECT_EQ(AvailableMemory(root), 8000u);
  write("/sys/fs/cgroup/slice/unit/memory.high", "8024\n");
  EXPECT_EQ(AvailableMemory(root), 7000u);
  write("/sys/fs/cgroup/memory/memory.stat", "cache 0\nhierarchical_memory_limit 7024\n");
  EXPECT_EQ(AvailableMemory(root), 6000u);
  write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n");
  EXPECT_EQ(AvailableMemory(root), 0u);
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace skein::node

#include "node/util/available_cpus.h"

#include <sched.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

class CpuQuota : public testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const char* text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text;
  }

  void WriteV1(const std::string& group, const char* quota) const {
    Write("/sys/fs/cgroup/cpu" + group + "/cpu.cfs_quota_us", quota);
    Write("/sys/fs/cgroup/cpu" + group + "/cpu.cfs_period_us", "100000\n");
  }

  const std::string root_ = testing::TempDir() + "available-cpus-" + std::to_string(getpid());
};

TEST_F(CpuQuota, IsRoundedUp) {
  Write("/proc/self/cgroup", "0::/\n");
  for (const auto& [text, cpus] : {std::pair{"1000 100000\n", 1u}, {"200000 100000\n", 2u}, {"100001 50000\n", 3u}}) {
    Write("/sys/fs/cgroup/cpu.max", text);
    EXPECT_EQ(CgroupCpuQuota(root_), cpus) << text;
  }
}

TEST_F(CpuQuota, IsTheLowestOfNestedV2Groups) {
  Write("/proc/self/cgroup", "0::/slice/unit\n");
  Write("/sys/fs/cgroup/slice/unit/cpu.max", "max 100000\n");
  EXPECT_EQ(CgroupCpuQuota(root_), std::nullopt);
  Write("/sys/fs/cgroup/slice/cpu.max", "400000 100000\n");
  EXPECT_EQ(CgroupCpuQuota(root_), 4u);
  Write("/sys/fs/cgroup/slice/unit/cpu.max", "600000 100000\n");
  EXPECT_EQ(CgroupCpuQuota(root_), 4u);
  Write("/sys/fs/cgroup/slice/unit/cpu.max", "300000 100000\n");
  EXPECT_EQ(CgroupCpuQuota(root_), 3u);
}

TEST_F(CpuQuota, IsTheLowestOfNestedV1Groups) {
  Write("/proc/self/cgroup", "5:cpuset:/other\n3:cpu,cpuacct:/pod/container\n0::/\n");
  WriteV1("/other", "100000\n");
  WriteV1("/pod/container", "-1\n");
  EXPECT_EQ(CgroupCpuQuota(root_), std::nullopt);
  WriteV1("/pod", "250000\n");
  EXPECT_EQ(CgroupCpuQuota(root_), 3u);
}

TEST_F(CpuQuota, IsFoundAtTheMountPointOfAContainer) {
  Write("/proc/self/cgroup", "3:cpuacct,cpu:/not/mounted\n");
  WriteV1("", "200000\n");
  EXPECT_EQ(CgroupCpuQuota(root_), 2u);
}

TEST_F(CpuQuota, IgnoresMissingAndMalformedFiles) {
  EXPECT_EQ(CgroupCpuQuota(root_), std::nullopt);
  Write("/proc/self/cgroup", "\ncpu\n3:cpu\n:/\n0::/\n");
  for (const char* text : {"", "100000", "100000 0", "0 100000", "many"}) {
    Write("/sys/fs/cgroup/cpu.max", text);
    EXPECT_EQ(CgroupCpuQuota(root_), std::nullopt) << text;
  }
}

TEST_F(CpuQuota, LowersButNeverRaisesTheAvailableCpus) {
  cpu_set_t set;
  ASSERT_EQ(sched_getaffinity(0, sizeof set, &set), 0);
  const auto allowed = static_cast<uint32_t>(CPU_COUNT(&set));
  EXPECT_EQ(AvailableCpus(root_), allowed);
  Write("/proc/self/cgroup", "0::/\n");
  Write("/sys/fs/cgroup/cpu.max", "9000000000000000000 1000\n");
  EXPECT_EQ(AvailableCpus(root_), allowed);
  Write("/sys/fs/cgroup/cpu.max", "10000 100000\n");
  EXPECT_EQ(AvailableCpus(root_), 1u);
}

}  // namespace
}  // namespace skein::node

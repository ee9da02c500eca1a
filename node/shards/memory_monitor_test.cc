#include "node/shards/memory_monitor.h"

#include <chrono>
#include <cstdint>
#include <thread>

#include "gtest/gtest.h"
#include "node/util/allocator.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

TEST(MemoryMonitor, MeasuresLessOftenWithoutActivity) {
  if (!ReadAllocator().has_value()) GTEST_SKIP() << "jemalloc is not linked";
  MemoryMonitor idle, active;
  ASSERT_TRUE(idle.Start().ok());
  ASSERT_TRUE(active.Start().ok());
  while (active.measurements() < 6) {
    active.NoteActivity(ReadMonoMs());
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  // Both measure at their start. The margin allows for a pause of the process, and for its growth.
  EXPECT_LE(idle.measurements(), 3u);
}

}  // namespace
}  // namespace skein::node

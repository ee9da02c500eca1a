#include "storage/base/latch.h"

#include <chrono>
#include <thread>

#include "storage/base/spin_pause.h"

namespace skein::storage {

void SpinOrYield(uint64_t tries) {
  constexpr uint64_t kSpins = 300, kYields = 10;
  if (tries < kSpins) return SpinPause();
  tries < kSpins + kYields ? std::this_thread::yield() : std::this_thread::sleep_for(std::chrono::microseconds(20));
}

void Latch::Wait() {
  NoteLockStep(LockStep::kWait, this);
  uint64_t tries = 0;
  while (locked_.load(std::memory_order_relaxed) || locked_.exchange(true, std::memory_order_acquire))
    SpinOrYield(tries++);
}

}  // namespace skein::storage

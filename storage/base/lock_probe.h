// Lets tests pause threads at every step of locking, and lets benchmarks record those steps. While neither is switched
// on, a step costs one relaxed load. Thread-safe.
#ifndef SKEIN_STORAGE_BASE_LOCK_PROBE_H_
#define SKEIN_STORAGE_BASE_LOCK_PROBE_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

namespace skein::storage {

// `ops/bench model` reads these numbers.
enum class LockStep : uint8_t {
  kWait = 1,  // The thread waits until its next step.
  kLockSlot,
  kUnlockSlot,
  kLockLatch,
  kUnlockLatch,
  kShare,
  kUnshare,
  kLockShard,
  kUnlockShard,
  kIdle,
  kResume,
  kCommands,   // The subject is the number of commands that have been completed.
  kClaimSlot,  // The thread would have skipped the slot if it had been taken.
};

namespace internal {
extern std::atomic<bool> lock_probe_armed;
[[gnu::cold]] void ProbeLockStep(LockStep step, uint64_t subject);
}  // namespace internal

// Call this after taking a lock, and before releasing it.
inline void NoteLockStep(LockStep step, uint64_t subject = 0) {
  if (internal::lock_probe_armed.load(std::memory_order_relaxed)) internal::ProbeLockStep(step, subject);
}
inline void NoteLockStep(LockStep step, const void* lock) { NoteLockStep(step, reinterpret_cast<uint64_t>(lock)); }

// Makes threads pause at one in `period` steps, or never if it is 0.
void SetLockPauses(uint32_t period);
// Discards any earlier trace. Each thread then records up to a million steps.
void StartLockTrace();
// Returns the steps of each thread. A step consists of two 64-bit words: nanoseconds, and `step << 56 | subject`.
std::vector<std::string> StopLockTrace();

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_LOCK_PROBE_H_

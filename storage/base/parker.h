// Where one thread sleeps and others wake it, at the price of two atomic accesses when it is awake.
#ifndef SKEIN_STORAGE_BASE_PARKER_H_
#define SKEIN_STORAGE_BASE_PARKER_H_

#include <atomic>
#include <chrono>
#include <cstdint>

namespace skein::storage {

class Parker {
 public:
  // How deep the sleep is: a pause is broken by nothing but the end, a nap not by work that can wait until it is over.
  enum Depth : uint32_t { kAwake = 0, kPause = 1, kNap = 2, kSleep = 3 };

  // ---- The thread that sleeps
  // Announces the sleep. The thread must check for work after this call and before Park.
  void Prepare(Depth depth) { depth_.store(depth, std::memory_order_seq_cst); }
  void Cancel() { depth_.store(kAwake, std::memory_order_relaxed); }
  // Sleeps until woken, or for `limit`; may end early. Negative: no limit.
  void Park(std::chrono::nanoseconds limit);

  // ---- Any thread
  // Wakes the thread if it sleeps at least as deeply as `from`, and returns whether this call woke it. It never blocks.
  // The caller must have stored the reason before, with sequential consistency.
  bool Wake(Depth from) { return depth_.load(std::memory_order_seq_cst) >= from && WakeNow(); }

 private:
  bool WakeNow();

  std::atomic<uint32_t> depth_{kAwake};
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_PARKER_H_

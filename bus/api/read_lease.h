// Both sides of the lease under which a primary answers reads without a probe (rule 9 in bus/quorum/README.md).
//
// A probe can ask for a promise: the copy that answers it does not serve as a primary for the next 100 ms. Only awaited
// copies can be elected, so a primary cannot have a successor for that long after it sent a probe that all of them have
// answered with a promise. These classes read no clock, and any thread may use them.
#ifndef SKEIN_BUS_API_READ_LEASE_H_
#define SKEIN_BUS_API_READ_LEASE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace skein::bus {

// The primary's side. Times are nanoseconds of CLOCK_BOOTTIME, which keeps counting while the host is suspended. The
// number of a probe is a time before it was sent, so the number in an answer says when the lease began.
class ReadLease {
 public:
  // Whether a lease holds at `now`, if every awaited copy has answered the probe `promised` with a promise.
  static bool Holds(uint64_t promised, uint64_t now) { return promised != 0 && now < promised + kNanos; }

  // Probes are numbered before they are sent, so one with a number above last_probe() has not been sent yet.
  uint64_t last_probe() const { return last_probe_.load(); }
  uint64_t NextProbe(uint64_t now) {
    uint64_t last = last_probe_.load();
    while (!last_probe_.compare_exchange_weak(last, std::max(last + 1, now))) {
    }
    return std::max(last + 1, now);
  }

  // Call for reads that want a lease. Returns true when it is time for a probe that renews the lease.
  bool Renew(uint64_t now) {
    if (now < asks_until_.load(std::memory_order_relaxed) - kNanos / 2) return false;
    asks_until_.store(now + kNanos, std::memory_order_relaxed);
    return true;
  }
  // Promises delay a failover, so probes ask for them only while reads want a lease.
  bool AsksForPromise(uint64_t probe) const { return probe < asks_until_.load(std::memory_order_relaxed); }

 private:
  // It is shorter than the promise, because clocks run at different rates.
  static constexpr uint64_t kNanos = 90'000'000;

  alignas(64) std::atomic<uint64_t> last_probe_{0};
  alignas(64) std::atomic<uint64_t> asks_until_{kNanos / 2};
};

// A replica's side. Times are milliseconds of CLOCK_MONOTONIC. If that clock stops, a promise only lasts longer.
class LeasePromise {
 public:
  // `now_ms` must have been read after the probe arrived. Call this before the answer is sent.
  void Give(int64_t now_ms) {
    int64_t until = until_ms_.load();
    while (until < now_ms + kMs && !until_ms_.compare_exchange_weak(until, now_ms + kMs)) {
    }
  }
  int64_t until_ms() const { return until_ms_.load(); }

 private:
  static constexpr int64_t kMs = 100;

  std::atomic<int64_t> until_ms_{INT64_MIN};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_READ_LEASE_H_

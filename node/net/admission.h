// The admission of a client: a place among `maxclients`, as an object that moves.
//
// Counted up where it is made, counted down where it dies, and nowhere else; so the count is exact whatever path a
// connection takes, and can neither wrap nor leak.
#ifndef SKEIN_NODE_NET_ADMISSION_H_
#define SKEIN_NODE_NET_ADMISSION_H_

#include <atomic>
#include <cstdint>
#include <string_view>
#include <utility>

namespace skein::node {

inline constexpr std::string_view kMaxClientsReached = "ERR max number of clients reached";

class Admission;

// The node's count of connected clients. Any thread. Outlives every admission.
class ClientLimiter {
 public:
  static constexpr uint64_t kReserve = 256;

  explicit ClientLimiter(uint64_t limit) : limit_(limit) {}
  ClientLimiter(const ClientLimiter&) = delete;
  ClientLimiter& operator=(const ClientLimiter&) = delete;

  // An empty admission if the house is full (counted as a refusal).
  Admission Admit();
  // A place beyond the limit, which is only for replication. Empty if those are taken too.
  Admission AdmitToReserve();
  void set_limit(uint64_t limit) { limit_.store(limit, std::memory_order_relaxed); }
  uint64_t count() const { return count_.load(std::memory_order_relaxed); }
  uint64_t refused() const { return refused_.load(std::memory_order_relaxed); }

 private:
  friend class Admission;

  std::atomic<uint64_t> count_{0}, reserved_{0};
  std::atomic<uint64_t> limit_;
  std::atomic<uint64_t> refused_{0};
};

// Move-only. Destroying it gives the place back, once.
class Admission {
 public:
  Admission() = default;
  Admission(Admission&& o) noexcept : limiter_(std::exchange(o.limiter_, nullptr)), reserved_(o.reserved_) {}
  Admission& operator=(Admission&& o) noexcept {
    if (this != &o) {
      Release();
      limiter_ = std::exchange(o.limiter_, nullptr);
      reserved_ = o.reserved_;
    }
    return *this;
  }
  ~Admission() { Release(); }
  explicit operator bool() const { return limiter_ != nullptr; }
  bool reserved() const { return reserved_; }

 private:
  friend class ClientLimiter;
  explicit Admission(ClientLimiter* limiter, bool reserved = false) : limiter_(limiter), reserved_(reserved) {}
  void Release() {
    ClientLimiter* const limiter = std::exchange(limiter_, nullptr);
    if (limiter != nullptr) (reserved_ ? limiter->reserved_ : limiter->count_).fetch_sub(1, std::memory_order_relaxed);
  }

  ClientLimiter* limiter_ = nullptr;
  bool reserved_ = false;
};

inline Admission ClientLimiter::Admit() {
  uint64_t n = count_.load(std::memory_order_relaxed);
  do {
    if (n >= limit_.load(std::memory_order_relaxed)) {
      refused_.fetch_add(1, std::memory_order_relaxed);
      return Admission();
    }
  } while (!count_.compare_exchange_weak(n, n + 1, std::memory_order_relaxed));
  return Admission(this);
}

inline Admission ClientLimiter::AdmitToReserve() {
  const bool fits = reserved_.fetch_add(1, std::memory_order_relaxed) < kReserve;
  Admission admission(this, /*reserved=*/true);
  return fits ? std::move(admission) : Admission();
}

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_ADMISSION_H_

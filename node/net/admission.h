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
  static constexpr uint64_t kRefusals = 32;

  explicit ClientLimiter(uint64_t limit) : limit_(limit) {}
  ClientLimiter(const ClientLimiter&) = delete;
  ClientLimiter& operator=(const ClientLimiter&) = delete;

  // An empty admission if the house is full (counted as a refusal).
  Admission Admit();
  // A place beyond the limit, which is only for replication and proxy links. Empty if those are taken too.
  Admission AdmitToReserve();
  // A place in which a refused client finishes its TLS handshake, so that it can read the error. Empty if all are
  // taken.
  Admission AdmitToRefuse();
  void set_limit(uint64_t limit) { limit_.store(limit, std::memory_order_relaxed); }
  uint64_t count() const { return count_.load(std::memory_order_relaxed); }
  uint64_t refused() const { return refused_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> count_{0}, reserved_{0}, refusing_{0};
  std::atomic<uint64_t> limit_;
  std::atomic<uint64_t> refused_{0};
};

// Move-only. Destroying it gives the place back, once.
class Admission {
 public:
  Admission() = default;
  Admission(Admission&& o) noexcept : count_(std::exchange(o.count_, nullptr)), kind_(o.kind_) {}
  Admission& operator=(Admission&& o) noexcept {
    if (this != &o) {
      Release();
      count_ = std::exchange(o.count_, nullptr);
      kind_ = o.kind_;
    }
    return *this;
  }
  ~Admission() { Release(); }
  explicit operator bool() const { return count_ != nullptr; }
  bool reserved() const { return kind_ == Kind::kReserved; }
  bool refusing() const { return kind_ == Kind::kRefusing; }

 private:
  friend class ClientLimiter;
  enum class Kind : uint8_t { kClient, kReserved, kRefusing };

  Admission(std::atomic<uint64_t>* count, Kind kind) : count_(count), kind_(kind) {}
  void Release() {
    std::atomic<uint64_t>* const count = std::exchange(count_, nullptr);
    if (count != nullptr) count->fetch_sub(1, std::memory_order_relaxed);
  }

  std::atomic<uint64_t>* count_ = nullptr;  // the counter of the limiter that includes this place
  Kind kind_ = Kind::kClient;
};

inline Admission ClientLimiter::Admit() {
  uint64_t n = count_.load(std::memory_order_relaxed);
  do {
    if (n >= limit_.load(std::memory_order_relaxed)) {
      refused_.fetch_add(1, std::memory_order_relaxed);
      return Admission();
    }
  } while (!count_.compare_exchange_weak(n, n + 1, std::memory_order_relaxed));
  return Admission(&count_, Admission::Kind::kClient);
}

inline Admission ClientLimiter::AdmitToReserve() {
  const bool fits = reserved_.fetch_add(1, std::memory_order_relaxed) < kReserve;
  Admission admission(&reserved_, Admission::Kind::kReserved);
  return fits ? std::move(admission) : Admission();
}

inline Admission ClientLimiter::AdmitToRefuse() {
  const bool fits = refusing_.fetch_add(1, std::memory_order_relaxed) < kRefusals;
  Admission admission(&refusing_, Admission::Kind::kRefusing);
  return fits ? std::move(admission) : Admission();
}

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_ADMISSION_H_

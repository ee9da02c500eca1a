// The memory of all clients of a node, and its limit (maxmemory-clients).
//
// Two things are counted: the buffers of each session (Account), and replies that are being built or have not reached
// their session yet (Reservation). When the accounts exceed the limit, the largest are evicted. A reservation evicts
// nobody: it is refused instead.
//
// Without a configured limit an automatic one applies: a third of the memory that would be available without clients.
// The rest is left for one copy of a reply and for evictions in progress.
#ifndef SKEIN_NODE_NET_CLIENT_MEMORY_H_
#define SKEIN_NODE_NET_CLIENT_MEMORY_H_

#include <atomic>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "storage/base/mutex.h"

namespace skein::node {

// Thread-safe. Clients with small requests and replies never take the lock.
class ClientMemory {
 public:
  // Accounts are rounded down to a multiple of this, so smaller clients are never evicted.
  static constexpr size_t kUnit = 16u << 10;
  static constexpr size_t kMinAutomaticLimit = 32u << 20;

  // Owned by a session, which must update it to 0 when it closes.
  struct Account {
    size_t bytes = 0;
    uint64_t client = 0;
    uint32_t loop = 0;
    auto operator<=>(const Account&) const = default;
  };

  // Move-only. The bytes are counted until it is destroyed, on any thread.
  class Reservation {
   public:
    // `exempt`: for a script or a NO-EVICT client. A configured limit below the automatic one does not apply.
    Reservation(ClientMemory* memory, bool exempt) : memory_(memory), exempt_(exempt) {}
    Reservation(Reservation&& other) noexcept
        : memory_(other.memory_), bytes_(std::exchange(other.bytes_, 0)), exempt_(other.exempt_) {}
    ~Reservation() {
      if (bytes_ != 0) Release();
    }
    // Grows to `bytes`, or returns false. `pending`: the size of the client's earlier unsent replies.
    bool GrowTo(size_t bytes, size_t pending);
    void Release();
    size_t bytes() const { return bytes_; }

   private:
    ClientMemory* memory_;
    size_t bytes_ = 0;
    bool exempt_;
  };

  // `available` measures the memory left to the process. `evict` asks a loop to close a client later. Both are called
  // without the lock.
  ClientMemory(std::function<size_t()> available, std::function<void(const Account&)> evict);

  // 0 selects the automatic limit. Evicts clients if necessary.
  void Configure(size_t limit);
  // Records that a session uses `bytes`. Returns false if it has been evicted.
  bool Update(Account* account, size_t bytes) {
    bytes -= bytes % kUnit;
    return bytes == account->bytes || Resize(account, bytes);
  }
  size_t limit() const { return limit_.load(std::memory_order_relaxed); }
  bool scarce() const { return held_.load(std::memory_order_relaxed) > limit() / 2; }

 private:
  bool Resize(Account* account, size_t bytes);
  bool MayReserve(size_t more, size_t client_total, bool exempt) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MeasureIfDue(size_t more) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);  // unlocks while it measures
  void SetAvailable(size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Evict(Account account, std::vector<Account>* victims) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EvictLargest(std::vector<Account>* victims) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  size_t Total() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return held_ + evicted_ + reserved_; }
  size_t SafeLimit() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  size_t Ceiling() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return SafeLimit() + SafeLimit() / 2; }

  const std::function<size_t()> available_;
  const std::function<void(const Account&)> evict_;

  storage::Mutex mutex_;                                // also held to write the atomics
  std::set<Account> accounts_ ABSL_GUARDED_BY(mutex_);  // those that are neither empty nor evicted, by size
  std::atomic<size_t> held_{0};                         // their sum
  size_t evicted_ ABSL_GUARDED_BY(mutex_) = 0;          // bytes of evicted sessions that are not closed yet
  size_t reserved_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t reserved_exempt_ ABSL_GUARDED_BY(mutex_) = 0;  // included in reserved_
  size_t configured_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t automatic_ ABSL_GUARDED_BY(mutex_) = 0;
  std::atomic<size_t> limit_{0};
  int64_t measured_ms_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_CLIENT_MEMORY_H_

// Epoch-based reclamation: lets threads read a structure without its lock, while its owner changes it and frees parts.
// Source: K. Fraser, "Practical lock-freedom" (2004).
#ifndef SKEIN_STORAGE_BASE_EPOCHS_H_
#define SKEIN_STORAGE_BASE_EPOCHS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <vector>

namespace skein::storage {

// For words that such readers see. The owner is their only writer, so its own reads need not be atomic.
template <typename T>
[[gnu::always_inline]] inline T LoadShared(const T& word) {
  return __atomic_load_n(&word, __ATOMIC_ACQUIRE);
}
template <typename T>
[[gnu::always_inline]] inline void StoreShared(T& word, std::type_identity_t<T> value) {
  __atomic_store_n(&word, value, __ATOMIC_RELEASE);
}

// One for each thread that reads without a lock.
class alignas(64) EpochReader {
 public:
  EpochReader();
  ~EpochReader();
  EpochReader(const EpochReader&) = delete;
  EpochReader& operator=(const EpochReader&) = delete;

  // Memory that the reader finds during a section stays allocated until its end. Owners may wait for that, so a section
  // must be short and must not wait for anything.
  class Section {
   public:
    explicit Section(EpochReader* reader);
    ~Section() { reader_->epoch_.store(kIdle, std::memory_order_release); }
    Section(const Section&) = delete;
    Section& operator=(const Section&) = delete;

   private:
    EpochReader* const reader_;
  };

  bool InSectionBefore(uint64_t epoch) const { return epoch_.load() < epoch; }

 private:
  static constexpr uint64_t kIdle = UINT64_MAX;

  std::atomic<uint64_t> epoch_{kIdle};  // in which its section began
};

// Returns when all sections that have begun have ended. Later ones see what the caller has written.
void WaitForReaders();

// Allocations that new sections cannot find, but earlier ones may still read. Thread: the owner's.
class RetiredMemory {
 public:
  // At this many bytes, the owner waits for the readers.
  static constexpr size_t kLimit = size_t{1} << 20;

  RetiredMemory() = default;
  // No reader may be left.
  ~RetiredMemory();
  RetiredMemory(const RetiredMemory&) = delete;
  RetiredMemory& operator=(const RetiredMemory&) = delete;

  // Call this instead of free.
  void Add(void* allocation, size_t bytes);
  // Frees what no reader can see any more. Add calls this at intervals.
  void Collect();
  size_t bytes() const { return recent_.bytes + waiting_.bytes; }

 private:
  struct List {
    void Free();
    std::vector<void*> allocations;
    size_t bytes = 0;
  };

  List recent_;
  List waiting_;  // for the sections that began before epoch_
  uint64_t epoch_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_EPOCHS_H_

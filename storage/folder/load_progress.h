// The progress of loading at startup, for INFO.
//
// The loading threads update it, and any thread may read it.
#ifndef SKEIN_STORAGE_FOLDER_LOAD_PROGRESS_H_
#define SKEIN_STORAGE_FOLDER_LOAD_PROGRESS_H_

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace skein::storage {

class LoadProgress {
 public:
  // `total` bytes are about to be read. Called twice if the files of Redis or Valkey are converted first.
  void Begin(uint64_t total) {
    loaded_.store(0, std::memory_order_relaxed);
    total_.store(total, std::memory_order_relaxed);
  }
  void Add(uint64_t bytes) { loaded_.fetch_add(bytes, std::memory_order_relaxed); }
  // The memory use of the server that wrote the RDB file, as recorded in it.
  void SetUsedMemory(uint64_t bytes) { used_memory_.store(bytes, std::memory_order_relaxed); }

  uint64_t total() const { return total_.load(std::memory_order_relaxed); }
  // Capped at the total, in case a file grows.
  uint64_t loaded() const { return std::min(loaded_.load(std::memory_order_relaxed), total()); }
  uint64_t used_memory() const { return used_memory_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> total_{0}, loaded_{0}, used_memory_{0};
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_LOAD_PROGRESS_H_

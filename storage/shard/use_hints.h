// Use hints carry the LRU time or LFU counter of keys outside the log: to replicas, to the target of a migration, and
// across a clean restart. They never change data, so any of them may be lost. Encoding: storage/FORMAT.md.
#ifndef SKEIN_STORAGE_SHARD_USE_HINTS_H_
#define SKEIN_STORAGE_SHARD_USE_HINTS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace skein::storage {

struct UseHint {
  uint32_t db = 0;
  std::string_view key;
  uint32_t value = 0;     // an LruClock, or a frequency
  bool counts = false;    // it is a frequency
  bool replaces = false;  // it applies even if the receiver knows of more use
  bool operator==(const UseHint&) const = default;
};

// Removes the first hint from `*bytes`. False: there is none, or it is malformed.
bool ReadUseHint(std::string_view* bytes, UseHint* hint);

// Collects encoded hints. One thread at a time.
class UseHints {
 public:
  // A batch ends with the hint that reaches this size, which bounds the work of applying it.
  static constexpr size_t kBatchBytes = size_t{32} << 10;
  // Between two calls of Take, further hints are dropped. Ordinary ones recur with the next use of their key, so a low
  // limit costs little accuracy and bounds what a read load pays for them.
  static constexpr size_t kMaxBytes = size_t{128} << 10, kMaxReplacingBytes = size_t{4} << 20;

  bool HasRoom(bool replaces) const { return bytes_ < (replaces ? kMaxReplacingBytes : kMaxBytes); }
  void Add(const UseHint& hint);
  size_t bytes() const { return bytes_; }
  // Takes over the hints of a lane, as far as the limits allow.
  void Merge(UseHints* lane);
  // Batches can be concatenated.
  std::vector<std::string> Take();

 private:
  std::vector<std::string> batches_;
  size_t bytes_ = 0;
  bool any_replaces_ = false;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_USE_HINTS_H_

// Hashes and streams, ordered by the next expiration of a field or of a producer's message. Entries are never
// dereferenced. Thread: the owner's.
#ifndef SKEIN_STORAGE_KEYSPACE_DUE_INDEX_H_
#define SKEIN_STORAGE_KEYSPACE_DUE_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iterator>

#include "absl/container/btree_set.h"
#include "storage/base/memory.h"
#include "storage/base/types.h"
#include "storage/keyspace/entry.h"

namespace skein::storage {

// Thread: the owner's. Entries are not looked at.
class DueIndex {
 public:
  // An entry and its time; kNoExpiry means that it is not indexed.
  struct Due {
    UnixMillis at = kNoExpiry;
    Entry* entry = nullptr;
    friend auto operator<=>(const Due&, const Due&) = default;
  };

  // Replaces `before` with `after`, in logarithmic time.
  void Replace(const Due& before, const Due& after) {
    if (before == after) return;
    if (before.at != kNoExpiry) set_.erase(set_.find(before));
    if (after.at != kNoExpiry) set_.insert(after);
  }
  uint64_t size() const { return set_.size(); }
  // The first one after `due`, which need not be in here; at == kNoExpiry if there is none.
  Due After(const Due& due) const {
    const auto next = set_.upper_bound(due);
    return next == set_.end() ? Due() : *next;
  }
  // Removes up to `entries`, and returns how many.
  size_t Forget(size_t entries) {
    size_t forgotten = 0;
    for (; forgotten < entries && !set_.empty(); ++forgotten) set_.erase(std::prev(set_.end()));
    return forgotten;
  }
  uint64_t bytes() const { return bytes_; }

 private:
  // An allocator that counts the set's memory.
  template <typename T>
  struct Counting {
    using value_type = T;
    explicit Counting(uint64_t* b) : bytes(b) {}
    template <typename U>
    // NOLINTNEXTLINE(google-explicit-constructor): allocators convert
    Counting(const Counting<U>& other) : bytes(other.bytes) {}
    T* allocate(size_t n) {
      *bytes += AllocationSize(n * sizeof(T));
      return static_cast<T*>(Allocate(n * sizeof(T)));
    }
    void deallocate(T* at, size_t n) {
      *bytes -= AllocationSize(n * sizeof(T));
      std::free(at);
    }
    friend bool operator==(const Counting& a, const Counting& b) { return a.bytes == b.bytes; }
    uint64_t* bytes;
  };

  uint64_t bytes_ = 0;
  // A lane may add an entry at the address of a freed one, which another lane is about to remove.
  absl::btree_multiset<Due, std::less<Due>, Counting<Due>> set_{std::less<Due>(), Counting<Due>(&bytes_)};
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_DUE_INDEX_H_

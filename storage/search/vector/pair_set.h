// Ordered sets of numbers and of pairs of numbers. Unlike hash tables, B-trees never pause to grow, and return memory
// as they shrink.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_PAIR_SET_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_PAIR_SET_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_set.h"

namespace skein::storage::search::ann {

// The elements have 64 bits so that PairSet shares the template's code.
using NumberSet = absl::btree_set<uint64_t>;

// This is an estimate, which assumes that the nodes of the tree are about three quarters full.
inline size_t BytesOf(const NumberSet& set) { return set.size() * 11; }

// Maps each key to a set of values.
class PairSet {
 public:
  size_t size() const { return pairs_.size(); }
  size_t bytes() const { return BytesOf(pairs_); }

  // These return whether the set has changed.
  bool Insert(uint32_t key, uint32_t value) { return pairs_.insert(Pack(key, value)).second; }
  bool Erase(uint32_t key, uint32_t value) { return pairs_.erase(Pack(key, value)) != 0; }

  bool Contains(uint32_t key, uint32_t value) const { return pairs_.contains(Pack(key, value)); }

  // Visits the values of `key` in ascending order. Stops and returns false as soon as `visit` returns false.
  template <typename Visit>
  bool ForEach(uint32_t key, Visit visit) const {
    for (auto it = pairs_.lower_bound(Pack(key, 0)); it != pairs_.end() && *it >> 32 == key; ++it) {
      if (!visit(static_cast<uint32_t>(*it))) return false;
    }
    return true;
  }

  // Returns the lowest values of `key`.
  std::vector<uint32_t> Values(uint32_t key, size_t limit = SIZE_MAX) const {
    std::vector<uint32_t> values;
    ForEach(key, [&](uint32_t value) {
      values.push_back(value);
      return values.size() < limit;
    });
    return values;
  }

  static uint64_t Pack(uint32_t key, uint32_t value) { return uint64_t{key} << 32 | value; }

 private:
  NumberSet pairs_;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_PAIR_SET_H_

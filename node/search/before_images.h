// The earlier values of documents that have changed while queries were running. With these, a reply shows each document
// as it was when it matched. The lock of the LiveIndex guards them.
#ifndef SKEIN_NODE_SEARCH_BEFORE_IMAGES_H_
#define SKEIN_NODE_SEARCH_BEFORE_IMAGES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/entry.h"

namespace skein::node {

// A copy of an entry. A large value shares its unchanged parts with the original.
using BeforeImage = std::shared_ptr<const storage::Entry>;

class BeforeImages {
 public:
  static constexpr size_t kMaxBytes = size_t{64} << 20;

  // Records the value that a key had before a change in `batch`. Batch numbers must not decrease between calls.
  void Add(uint64_t batch, const BeforeImage& image);
  // Returns the value of a document that existed after `batch`, or null if it has not changed since.
  BeforeImage Find(std::string_view key, uint64_t batch) const;
  bool full() const { return bytes_ >= kMaxBytes; }
  size_t excess() const { return full() ? bytes_ - kMaxBytes : 0; }

  bool HasAnyUpTo(uint64_t batch) const { return !order_.empty() && order_.front().first->first.second <= batch; }
  // Removes a limited number of the images up to `batch`, and returns them so that the caller can free them without the
  // lock.
  std::vector<BeforeImage> TakeSomeUpTo(uint64_t batch);

 private:
  using Map = std::map<std::pair<std::string_view, uint64_t>, BeforeImage>;

  Map images_;
  std::deque<std::pair<Map::iterator, size_t>> order_;  // with their sizes, oldest first
  size_t bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_BEFORE_IMAGES_H_

// Output buffers that go round among a loop's sessions: one that has nothing to say holds none, and none is allocated
// for each of those that answer in one turn.
#ifndef SKEIN_NODE_NET_WARM_BUFFERS_H_
#define SKEIN_NODE_NET_WARM_BUFFERS_H_

#include <cstddef>
#include <utility>
#include <vector>

#include "node/util/buffer.h"

namespace skein::node {

class WarmBuffers {
 public:
  WarmBuffers() { kept_.reserve(kMost); }

  // `buffer` has no memory; it is given some if there is any.
  void Lend(Buffer* buffer) {
    if (kept_.empty()) return;
    *buffer = std::move(kept_.back());
    kept_.pop_back();
    bytes_ -= buffer->capacity();
  }
  // Takes the memory of `buffer`, which is empty.
  void TakeBack(Buffer* buffer) {
    if (buffer->capacity() == 0) return;
    if (kept_.size() == kMost || bytes_ + buffer->capacity() > kMostBytes) return buffer->Release();
    bytes_ += buffer->capacity();
    kept_.push_back(std::move(*buffer));
  }

 private:
  static constexpr size_t kMost = 64;
  static constexpr size_t kMostBytes = 1u << 20;

  std::vector<Buffer> kept_;
  size_t bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_WARM_BUFFERS_H_

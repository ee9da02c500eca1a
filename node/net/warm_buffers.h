// A pool of output buffers for a loop's sessions. An idle session holds no buffer, and replying needs no allocation.
#ifndef SKEIN_NODE_NET_WARM_BUFFERS_H_
#define SKEIN_NODE_NET_WARM_BUFFERS_H_

#include <cstddef>
#include <utility>
#include <vector>

#include "node/util/buffer.h"

namespace skein::node {

class WarmBuffers {
 public:
  WarmBuffers() { kept_.reserve(kMaxBuffers); }

  // Gives a pooled allocation, if there is one, to `buffer`, which must have none.
  void Lend(Buffer* buffer) {
    if (kept_.empty()) return;
    *buffer = std::move(kept_.back());
    kept_.pop_back();
    bytes_ -= buffer->capacity();
  }
  // Takes the memory of `buffer`, which is empty.
  void TakeBack(Buffer* buffer) {
    if (buffer->capacity() == 0) return;
    if (kept_.size() == kMaxBuffers || bytes_ + buffer->capacity() > kMaxBytes) return buffer->Release();
    bytes_ += buffer->capacity();
    kept_.push_back(std::move(*buffer));
  }

 private:
  static constexpr size_t kMaxBuffers = 64;
  static constexpr size_t kMaxBytes = 1u << 20;

  std::vector<Buffer> kept_;
  size_t bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_WARM_BUFFERS_H_

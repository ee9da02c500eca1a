#include "node/forward/doubtful_input.h"

#include <sys/ioctl.h>

#include <algorithm>

namespace skein::node {

size_t UnreadInput(const ClientSession& s) {
  int bytes = 0;
  if (ioctl(s.fd, FIONREAD, &bytes) != 0) bytes = 0;
  return static_cast<size_t>(bytes) + (s.tls != nullptr ? s.tls->stream->pending() : 0);
}

void DoubtfulInput::Begin(const ClientSession& s, int64_t now_ms) {
  active_ = true;
  left_ = s.query_buffer_used() + UnreadInput(s);
  began_ms_ = now_ms;
}

void DoubtfulInput::Consume(const ClientSession& s, size_t size, size_t buffered, int64_t now_ms) {
  // A pipeline that has not fitted into the sockets' buffers is still arriving. So is the input of a connection that
  // many busy tasks share, whose writes must not be refused for ever.
  constexpr size_t kLeastHeldBack = size_t{4} << 10;
  constexpr int64_t kLongestPipelineMs = 2000;
  const bool was_incomplete = size > left_;
  left_ -= std::min(size, left_);
  if (left_ != 0 && buffered != 0) return;
  const size_t waiting = buffered + UnreadInput(s);
  const bool continues = (was_incomplete || waiting >= kLeastHeldBack) && now_ms - began_ms_ < kLongestPipelineMs;
  left_ = left_ == 0 && continues ? waiting : std::min(left_, waiting);
}

}  // namespace skein::node

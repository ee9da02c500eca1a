// The rest of a pipeline in which a write has got INDOUBT. The client has sent it without knowing of that error, so its
// writes may depend on one that is lost. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_DOUBTFUL_INPUT_H_
#define SKEIN_NODE_FORWARD_DOUBTFUL_INPUT_H_

#include <cstddef>
#include <cstdint>

#include "node/net/client_session.h"

namespace skein::node {

// The bytes that have arrived, but that the session has not read yet. With TLS, the figure may be too high.
size_t UnreadInput(const ClientSession& s);

class DoubtfulInput {
 public:
  // All input that has arrived so far is doubtful.
  void Begin(const ClientSession& s, int64_t now_ms);
  // A command of this size has been accepted or refused. `buffered` bytes follow it.
  void Consume(const ClientSession& s, size_t size, size_t buffered, int64_t now_ms);
  // Call it once the input is exhausted and all earlier commands have been answered.
  void End() { active_ = false; }

  bool active() const { return active_; }
  bool exhausted() const { return active_ && left_ == 0; }

 private:
  bool active_ = false;
  size_t left_ = 0;
  int64_t began_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_DOUBTFUL_INPUT_H_

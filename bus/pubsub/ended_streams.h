// Remembers how much this node had received from members that it has forgotten. If such a member returns, it offers its
// unacknowledged batches again, and they must not be delivered twice. Used only on the bus thread.
#ifndef SKEIN_BUS_PUBSUB_ENDED_STREAMS_H_
#define SKEIN_BUS_PUBSUB_ENDED_STREAMS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace skein::bus {

class EndedStreams {
 public:
  void Add(uint64_t stream, uint64_t received) {
    if (received == 0) return;
    if (positions_.size() == kMaxStreams) positions_.pop_back();
    positions_.push_front({stream, received});
  }
  // Returns 0 for an unknown stream.
  uint64_t ReceivedOf(uint64_t stream) const {
    const auto found = std::ranges::find(positions_, stream, &Position::stream);
    return found == positions_.end() ? 0 : found->received;
  }

 private:
  static constexpr size_t kMaxStreams = 4096;
  struct Position {
    uint64_t stream, received;
  };

  std::deque<Position> positions_;  // newest first
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_ENDED_STREAMS_H_

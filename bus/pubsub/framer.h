// Cuts a parcel into frames, one at a time, so that a long message is not copied as a whole for each node.
#ifndef SKEIN_BUS_PUBSUB_FRAMER_H_
#define SKEIN_BUS_PUBSUB_FRAMER_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "bus/link/message_kind.h"
#include "bus/pubsub/batch.h"

namespace skein::bus {

class Framer {
 public:
  Framer() = default;
  explicit Framer(Parcel parcel);

  bool done() const { return done_; }
  size_t bytes_left() const { return rest_.size(); }
  struct Frame {
    MessagePtr message;
    size_t bytes;  // of the parcel
  };
  // Must not be called after the last frame.
  Frame Next(int64_t now_ms);

 private:
  MessagePtr NextPart(int64_t now_ms);

  Parcel parcel_;
  std::string_view rest_;  // of the parcel
  bool done_ = true;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_FRAMER_H_

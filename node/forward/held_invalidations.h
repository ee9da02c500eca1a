// The invalidation messages of one client that wait for earlier replies. Pure.
#ifndef SKEIN_NODE_FORWARD_HELD_INVALIDATIONS_H_
#define SKEIN_NODE_FORWARD_HELD_INVALIDATIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "node/util/fifo.h"

namespace skein::node {

// The message that tells a client to drop its whole cache.
inline constexpr std::string_view kInvalidateEverything = ">2\r\n$10\r\ninvalidate\r\n_\r\n";

class HeldInvalidations {
 public:
  // Beyond this size, one kInvalidateEverything replaces all messages.
  static constexpr size_t kMaxBytes = size_t{1} << 20;

  size_t memory() const { return bytes_; }
  // How long the oldest message has waited, or 0 if there is none.
  int64_t waited_ms(int64_t now_ms) const { return entries_.empty() ? 0 : now_ms - entries_.front().since_ms; }

  // The message must follow the replies to the client's first `due` request parts. `due` never decreases.
  void Add(std::string_view message, uint64_t due, int64_t now_ms) {
    if (!entries_.empty() && entries_.back().due == due && entries_.back().message == kInvalidateEverything) return;
    int64_t since_ms = now_ms;
    if (bytes_ + sizeof(Entry) + message.size() > kMaxBytes) {
      since_ms -= waited_ms(now_ms);
      message = kInvalidateEverything;
      entries_.Clear();
      bytes_ = 0;
    }
    bytes_ += sizeof(Entry) + message.size();
    entries_.Push(Entry{std::string(message), due, since_ms});
  }

  // Removes the messages that may follow the replies to the first `delivered` parts, and passes them on in order.
  void Release(uint64_t delivered, absl::FunctionRef<void(std::string_view)> send) {
    while (!entries_.empty() && entries_.front().due <= delivered) {
      const std::string message = std::move(entries_.front().message);
      entries_.Pop();
      bytes_ -= sizeof(Entry) + message.size();
      send(message);
    }
    entries_.Release();
  }

 private:
  struct Entry {
    std::string message;
    uint64_t due;
    int64_t since_ms;
  };

  Fifo<Entry> entries_;
  size_t bytes_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_HELD_INVALIDATIONS_H_

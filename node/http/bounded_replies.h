// Parses RESP2 replies in bounded memory, by keeping only a window of each long string. Pure.
#ifndef SKEIN_NODE_HTTP_BOUNDED_REPLIES_H_
#define SKEIN_NODE_HTTP_BOUNDED_REPLIES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace skein::node {

struct BoundedReply {
  enum class Type : uint8_t { kNull, kInteger, kString, kError, kArray };

  Type type = Type::kNull;
  int64_t number = 0;  // the integer, or the full length of the string or array
  std::string text = {};
  std::vector<BoundedReply> elements = {};
};

class BoundedReplies {
 public:
  // The limits for all replies together.
  static constexpr size_t kMaxReceived = size_t{64} << 20, kMaxKept = size_t{5} << 20, kMaxValues = 32'768;

  // If a string is longer than `window`, the parser keeps only `window` bytes of it, starting at `offset`.
  BoundedReplies(size_t offset, size_t window) : offset_(offset), window_(window) {}

  // Returns OutOfRange at a limit, and Unavailable for invalid input. Do not call it again after an error.
  absl::Status Feed(std::string_view bytes);
  // The number of complete replies that have not been taken.
  size_t size() const { return complete_.size(); }
  std::vector<BoundedReply> Take() { return std::exchange(complete_, {}); }

 private:
  // Returns false if the line is invalid.
  bool OnLine(std::string_view line);
  void ReadString(std::string_view* bytes);
  void Complete(BoundedReply value);

  const size_t offset_, window_;
  size_t received_ = 0, kept_ = 0, values_ = 0;
  std::string line_;
  std::vector<BoundedReply> open_;  // the incomplete arrays, outermost first, and then any incomplete string
  size_t position_ = 0;             // the read position in the incomplete string
  std::vector<BoundedReply> complete_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_BOUNDED_REPLIES_H_

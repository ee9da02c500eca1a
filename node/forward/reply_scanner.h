// Finds where RESP2 and RESP3 replies end, without decoding or copying them. Pure.
#ifndef SKEIN_NODE_FORWARD_REPLY_SCANNER_H_
#define SKEIN_NODE_FORWARD_REPLY_SCANNER_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace skein::node {

class ReplyScanner {
 public:
  // Continues with these bytes. Returns how many of them belong to the current reply.
  size_t Scan(std::string_view bytes);
  // After Scan: the reply has ended. The next Scan begins another.
  bool complete() const { return values_ == 0; }
  // If the input of the last Scan ended inside a string, returns how many bytes of that string have yet to arrive.
  uint64_t announced() const { return state_ == State::kString ? number_ : 0; }

 private:
  enum class State : uint8_t { kType, kLine, kLength, kString };

  void EndHeader();
  void EndValue() {
    --values_;
    state_ = State::kType;
  }

  State state_ = State::kType;
  char type_ = 0;
  bool negative_ = false;
  uint64_t number_ = 0;  // the length being read, or what is left of a string
  uint64_t values_ = 0;  // values still to be read, at any nesting depth
};

// These consume a prefix of `replies`. Truncated input is consumed to its end.
std::string_view TakeReply(std::string_view* replies);
// Consumes an integer, or the header line of a string or an aggregate. Returns the number in that line, or 0 if the
// line has none.
int64_t TakeReplyHeader(std::string_view* replies);
// Returns the contents of a bulk string.
std::string_view TakeBulkReply(std::string_view* replies);

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_REPLY_SCANNER_H_

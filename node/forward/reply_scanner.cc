#include "node/forward/reply_scanner.h"

#include <algorithm>

#include "node/util/numbers.h"

namespace skein::node {
namespace {

bool IsStringType(char type) { return type == '$' || type == '=' || type == '!'; }
bool IsAggregateType(char type) { return type == '*' || type == '%' || type == '~' || type == '>' || type == '|'; }

}  // namespace

size_t ReplyScanner::Scan(std::string_view bytes) {
  if (values_ == 0) values_ = 1;
  size_t at = 0;
  while (at < bytes.size() && values_ != 0) {
    switch (state_) {
      case State::kType:
        type_ = bytes[at++];
        number_ = 0;
        negative_ = false;
        state_ = IsStringType(type_) || IsAggregateType(type_) ? State::kLength : State::kLine;
        break;
      case State::kLine:
        at = bytes.find('\n', at);
        if (at++ == bytes.npos) return bytes.size();
        EndValue();
        break;
      case State::kLength:
        if (const char c = bytes[at++]; c == '\n') {
          EndHeader();
        } else if (c != '\r') {
          negative_ |= c == '-';
          number_ = number_ * 10 + static_cast<uint8_t>(c - '0');
        }
        break;
      case State::kString: {
        const size_t taken = std::min<uint64_t>(number_, bytes.size() - at);
        at += taken;
        number_ -= taken;
        if (number_ == 0) EndValue();
      }
    }
  }
  return at;
}

void ReplyScanner::EndHeader() {
  if (negative_) return EndValue();
  if (IsStringType(type_)) {
    number_ += 2;
    state_ = State::kString;
    return;
  }
  // An attribute precedes the value that it describes.
  values_ += type_ == '%' ? 2 * number_ : type_ == '|' ? 2 * number_ + 1 : number_;
  EndValue();
}

std::string_view TakeReply(std::string_view* replies) {
  const std::string_view reply = replies->substr(0, ReplyScanner().Scan(*replies));
  replies->remove_prefix(reply.size());
  return reply;
}

int64_t TakeReplyHeader(std::string_view* replies) {
  const size_t end = std::min(replies->find('\r'), replies->size());
  int64_t number = 0;
  if (end == 0 || !ParseInt64(replies->substr(1, end - 1), &number)) number = 0;
  replies->remove_prefix(std::min(end + 2, replies->size()));
  return number;
}

std::string_view TakeBulkReply(std::string_view* replies) {
  std::string_view reply = TakeReply(replies);
  const int64_t size = TakeReplyHeader(&reply);
  return reply.substr(0, std::max<int64_t>(size, 0));
}

}  // namespace skein::node

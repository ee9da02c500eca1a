#include "node/http/bounded_replies.h"

#include <algorithm>
#include <iterator>

#include "node/resp/resp.h"

namespace skein::node {

absl::Status BoundedReplies::Feed(std::string_view bytes) {
  received_ += bytes.size();
  while (!bytes.empty()) {
    if (!open_.empty() && open_.back().type == BoundedReply::Type::kString) {
      ReadString(&bytes);
    } else {
      const size_t size = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
      line_ += bytes.substr(0, size);
      bytes.remove_prefix(size);
      kept_ += size;
      if (line_.ends_with('\n') && !OnLine(std::exchange(line_, {}))) {
        return absl::UnavailableError("it has sent an invalid reply");
      }
    }
    if (received_ > kMaxReceived || kept_ > kMaxKept || values_ > kMaxValues) {
      return absl::OutOfRangeError("the reply is too large for the console");
    }
  }
  return absl::OkStatus();
}

bool BoundedReplies::OnLine(std::string_view line) {
  using Type = BoundedReply::Type;
  constexpr size_t kMaxNesting = 8;
  if (line.size() < 3 || !line.ends_with("\r\n") || open_.size() >= kMaxNesting) return false;
  ++values_;
  const char mark = line[0];
  line = line.substr(1, line.size() - 3);
  int64_t number = 0;
  if (mark == '+' || mark == '-') {
    Complete({mark == '+' ? Type::kString : Type::kError, std::ssize(line), std::string(line)});
  } else if ((mark != ':' && mark != '$' && mark != '*') || !ParseInteger(line, &number)) {
    return false;
  } else if (mark == ':') {
    Complete({Type::kInteger, number});
  } else if (number < 0) {
    Complete({});
  } else if (mark == '*' && number == 0) {
    Complete({Type::kArray});
  } else {
    open_.push_back({mark == '*' ? Type::kArray : Type::kString, number});
    position_ = 0;
  }
  return true;
}

void BoundedReplies::ReadString(std::string_view* bytes) {
  BoundedReply& value = open_.back();
  const auto length = static_cast<size_t>(value.number);
  const size_t taken = std::min(bytes->size(), length + 2 - position_);
  const size_t first = length > window_ ? std::min(offset_, length) : 0;
  const size_t from = std::max(first, position_), to = std::min({first + window_, length, position_ + taken});
  if (from < to) {
    value.text += bytes->substr(from - position_, to - from);
    kept_ += to - from;
  }
  bytes->remove_prefix(taken);
  position_ += taken;
  if (position_ < length + 2) return;
  BoundedReply whole = std::move(value);
  open_.pop_back();
  Complete(std::move(whole));
}

void BoundedReplies::Complete(BoundedReply value) {
  for (; !open_.empty(); open_.pop_back()) {
    BoundedReply& array = open_.back();
    array.elements.push_back(std::move(value));
    if (std::ssize(array.elements) < array.number) return;
    value = std::move(array);
  }
  complete_.push_back(std::move(value));
}

}  // namespace skein::node

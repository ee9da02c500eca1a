#include "ops/admin/base/reply.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <optional>

#include "node/resp/client.h"
#include "ops/admin/base/spooled_bytes.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

constexpr size_t kBufferBytes = size_t{128} << 10;
constexpr size_t kMaxLineBytes = size_t{64} << 10;
constexpr int kMaxDepth = 32;
// Of a string or an array. Memory is allocated only as the contents arrive.
constexpr int64_t kMaxLength = int64_t{1} << 36;

const Reply& NullReply() {
  static const Reply null;
  return null;
}

std::optional<int64_t> WholeInteger(std::string_view text) {
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

}  // namespace

std::string_view Reply::bytes() const { return spooled ? spooled->view() : text; }

bool Reply::IsError(std::string_view code) const {
  return is_error() && std::string_view(text).substr(0, text.find(' ')) == code;
}

const Reply& Reply::At(size_t index) const { return index < elements.size() ? elements[index] : NullReply(); }

const Reply& Reply::Field(std::string_view name) const {
  for (size_t i = 0; i + 1 < elements.size(); i += 2) {
    if (elements[i].text == name) return elements[i + 1];
  }
  return NullReply();
}

std::vector<std::string_view> Split(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find_first_of(separators));
    if (!part.empty()) parts.push_back(part);
    text.remove_prefix(std::min(text.size(), part.size() + 1));
  }
  return parts;
}

std::string InfoField(std::string_view info, std::string_view name) {
  for (const std::string_view line : Split(info, "\r\n")) {
    if (line.starts_with(name) && line.substr(name.size()).starts_with(':')) {
      return std::string(line.substr(name.size() + 1));
    }
  }
  return "";
}

int64_t InfoNumber(std::string_view info, std::string_view name) {
  return WholeInteger(InfoField(info, name)).value_or(0);
}

absl::StatusOr<std::string_view> ReplyReader::Peek(size_t min_size) {
  while (buffered() < min_size) {
    buffer_.resize(std::max(kBufferBytes, min_size));
    if (begin_ != 0) std::memmove(buffer_.data(), buffer_.data() + begin_, buffered());
    end_ -= begin_;
    begin_ = 0;
    ASSIGN_OR_RETURN(const size_t added, Fill(buffer_.data() + end_, buffer_.size() - end_));
    end_ += added;
  }
  return std::string_view(buffer_.data() + begin_, buffered());
}

void ReplyReader::Consume(size_t size) {
  size = std::min(size, buffered());
  begin_ += size;
  consumed_ += size;
}

absl::Status ReplyReader::Read(size_t size, std::string* out) {
  while (size > 0) {
    ASSIGN_OR_RETURN(const std::string_view bytes, Peek());
    const size_t taken = std::min(size, bytes.size());
    out->append(bytes.substr(0, taken));
    Consume(taken);
    size -= taken;
  }
  return absl::OkStatus();
}

absl::Status ReplyReader::ReadSpooled(size_t size, Reply* reply) {
  reply->spooled = std::make_shared<SpooledBytes>(SpooledBytes::Expecting(size));
  for (std::string piece; size > 0; size -= piece.size()) {
    piece.clear();
    RETURN_IF_ERROR(Read(std::min(size, kBufferBytes), &piece));
    RETURN_IF_ERROR(reply->spooled->Append(piece));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> ReplyReader::ReadLine() {
  for (size_t min_size = 1;; min_size = buffered() + 1) {
    ASSIGN_OR_RETURN(const std::string_view bytes, Peek(min_size));
    const node::ReplyLine line = node::ReplyLine::Find(bytes, kMaxLineBytes + 1);
    if (line.too_long()) return Malformed("a line is longer than 64 KiB");
    Consume(line.size);
    if (line.complete()) return std::string(line.text);
  }
}

absl::StatusOr<Reply> ReplyReader::Receive(bool spool) {
  std::string line;
  while (line.empty()) {
    ASSIGN_OR_RETURN(line, ReadLine());
  }
  Reply reply;
  RETURN_IF_ERROR(ReadValue(line, 0, spool, &reply));
  return reply;
}

absl::Status ReplyReader::ReadValue(std::string_view line, int depth, bool spool, Reply* reply) {
  if (line.empty() || std::string_view("+-:$*").find(line[0]) == std::string_view::npos) {
    return Malformed("unknown reply type");
  }
  const char type = line[0];
  line.remove_prefix(1);
  if (type == '+' || type == '-') {
    reply->type = type == '+' ? Reply::Type::kStatus : Reply::Type::kError;
    reply->text = line;
    return absl::OkStatus();
  }
  const std::optional<int64_t> number = WholeInteger(line);
  if (!number.has_value()) return Malformed("invalid integer");
  if (type == ':') {
    reply->type = Reply::Type::kInteger;
    reply->integer = *number;
    return absl::OkStatus();
  }
  if (*number == -1) return absl::OkStatus();
  if (*number < 0 || *number > kMaxLength) return Malformed("invalid length");
  if (type == '$') {
    reply->type = Reply::Type::kString;
    const auto size = static_cast<size_t>(*number);
    RETURN_IF_ERROR(spool && size > SpooledBytes::kMaxInMemory ? ReadSpooled(size, reply) : Read(size, &reply->text));
    std::string end;
    RETURN_IF_ERROR(Read(2, &end));
    return end == "\r\n" ? absl::OkStatus() : Malformed("a string is longer than its length says");
  }
  if (depth == kMaxDepth) return Malformed("arrays are nested too deeply");
  reply->type = Reply::Type::kArray;
  reply->elements.reserve(static_cast<size_t>(std::min<int64_t>(*number, 64)));
  for (int64_t i = 0; i < *number; ++i) {
    ASSIGN_OR_RETURN(const std::string next, ReadLine());
    RETURN_IF_ERROR(ReadValue(next, depth + 1, spool, &reply->elements.emplace_back()));
  }
  return absl::OkStatus();
}

}  // namespace skein::admin

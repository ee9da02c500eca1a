// Decodes RESP2 replies from a blocking stream.
#ifndef SKEIN_OPS_ADMIN_BASE_REPLY_H_
#define SKEIN_OPS_ADMIN_BASE_REPLY_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::admin {

class SpooledBytes;

struct Reply {
  enum class Type : uint8_t { kNull, kStatus, kError, kInteger, kString, kArray };

  Type type = Type::kNull;
  std::string text;  // of kStatus, kError and kString, without the leading + or -
  int64_t integer = 0;
  std::vector<Reply> elements;
  std::shared_ptr<SpooledBytes> spooled = nullptr;  // instead of `text`; see ReplyReader::Receive

  // The text, spooled or not.
  std::string_view bytes() const;
  bool is_null() const { return type == Type::kNull; }
  bool is_error() const { return type == Type::kError; }
  // Whether this is an error whose first word is `code`, such as "MOVED".
  bool IsError(std::string_view code) const;
  // These give a null reply for what is absent. Field reads an array of alternating names and values.
  const Reply& At(size_t index) const;
  const Reply& Field(std::string_view name) const;
};

// The non-empty parts of `text` between any of the `separators`.
std::vector<std::string_view> Split(std::string_view text, std::string_view separators);

// The value of the line "name:value" in the text of INFO or CLUSTER INFO. Empty or 0 if there is none.
std::string InfoField(std::string_view info, std::string_view name);
int64_t InfoNumber(std::string_view info, std::string_view name);

// A buffered stream of bytes from a server. Malformed input is an Internal error.
class ReplyReader {
 public:
  virtual ~ReplyReader() = default;

  // The next reply; an error reply is a value. Also reads the commands of a replication stream, which are arrays.
  // Skips the empty lines that a primary sends as keepalives. With `spool`, large strings go to temporary files.
  absl::StatusOr<Reply> Receive(bool spool = false);
  // A line of at most 64 KiB without its "\n" or "\r\n". May be empty.
  absl::StatusOr<std::string> ReadLine();
  // Appends exactly `size` bytes.
  absl::Status Read(size_t size, std::string* out);
  // The buffered bytes, after waiting for at least `min_size`. Valid until the next read. Consume drops a prefix.
  absl::StatusOr<std::string_view> Peek(size_t min_size = 1);
  void Consume(size_t size);

  size_t buffered() const { return end_ - begin_; }
  // Bytes that all of the above have consumed, for replication offsets.
  uint64_t consumed() const { return consumed_; }

 protected:
  // Waits for at least one byte. The end of the stream is an error.
  virtual absl::StatusOr<size_t> Fill(char* to, size_t room) = 0;
  virtual absl::Status Malformed(std::string_view why) = 0;

 private:
  absl::Status ReadValue(std::string_view line, int depth, bool spool, Reply* reply);
  absl::Status ReadSpooled(size_t size, Reply* reply);

  std::vector<char> buffer_;
  size_t begin_ = 0;
  size_t end_ = 0;
  uint64_t consumed_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_REPLY_H_

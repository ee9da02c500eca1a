// Writes replies in RESP2 or RESP3 at the end of a buffer.
// Source: the RESP specification; RESP2 forms of RESP3 types as Redis 7.2 gives them.
#ifndef SKEIN_NODE_RESP_REPLY_H_
#define SKEIN_NODE_RESP_REPLY_H_

#include <cstdint>
#include <string_view>

#include "node/util/buffer.h"

namespace skein::node {

// Why a reply was abandoned.
enum class Overflow : uint8_t { kNone, kOutputLimit, kClientMemory };

// Decides how large one reply may grow.
class ReplyLimit {
 public:
  // A writer asks once per this many bytes, so smaller replies are never refused.
  static constexpr size_t kStep = 64u << 10;

  // Whether the reply may grow to `bytes`. A refusal is final.
  bool Allows(size_t bytes) {
    if (overflow_ == Overflow::kNone) overflow_ = Check(bytes);
    return overflow_ == Overflow::kNone;
  }
  void Refuse(Overflow why) { overflow_ = why; }
  Overflow overflow() const { return overflow_; }

 protected:
  ~ReplyLimit() = default;

 private:
  virtual Overflow Check(size_t bytes) = 0;

  Overflow overflow_ = Overflow::kNone;
};

class ReplyWriter {
 public:
  // `out` outlives the writer. `resp` is 2 or 3.
  ReplyWriter(Buffer* out, int resp) : out_(out), resp_(resp) {}
  // Stops writing when `limit` refuses. The command still runs to its end, so its effects stay atomic.
  ReplyWriter(Buffer* out, int resp, ReplyLimit* limit)
      : out_(out), resp_(resp), limit_(limit), start_(out->size()), end_(start_ + ReplyLimit::kStep) {}
  // A writer under the same limit, for a part of the reply that is assembled in another buffer.
  ReplyWriter Nested(Buffer* out, int resp) const {
    return limit_ == nullptr ? ReplyWriter(out, resp) : ReplyWriter(out, resp, limit_);
  }

  // The reply is incomplete and must not be sent or parsed. A loop that only produces output may stop early.
  bool overflowed() const { return limit_ != nullptr && limit_->overflow() != Overflow::kNone; }
  // Removes an overflowed reply from the buffer and frees its memory.
  void Discard();

  int resp() const { return resp_; }
  void set_resp(int resp) { resp_ = resp; }
  Buffer* buffer() { return out_; }

  [[gnu::flatten]] void Ok() { Raw("+OK\r\n"); }
  void Status(std::string_view text);
  // `text` begins with its code ("ERR syntax error", "WRONGTYPE …"); line breaks in it become spaces.
  void Error(std::string_view text);
  void Integer(int64_t n);
  void Bulk(std::string_view bytes);
  void BulkHead(uint64_t size);                                   // so many bytes and a line break follow, by Raw
  void BulkInteger(int64_t n);                                    // the number as a bulk string
  void Null();                                                    // RESP2 "$-1", RESP3 "_"
  void NullArray();                                               // RESP2 "*-1", RESP3 "_"
  void Array(size_t n);                                           // n elements follow
  void Map(size_t pairs);                                         // RESP2: array of 2n
  void Set(size_t n);                                             // RESP2: array
  void Push(size_t n);                                            // RESP2: array
  void Double(double d);                                          // RESP2: bulk, shortest form that reads back the same
  void Bool(bool b);                                              // RESP2: integer 1 or 0
  void Verbatim(std::string_view format, std::string_view text);  // format: "txt"; RESP2: bulk
  // Bytes that are RESP already.
  void Raw(std::string_view bytes) {
    if (Fits(bytes.size())) out_->Append(bytes);
  }

  // Error replies that many commands share.
  void WrongType();     // WRONGTYPE Operation against a key holding the wrong kind of value
  void SyntaxError();   // ERR syntax error
  void NotAnInteger();  // ERR value is not an integer or out of range
  void NoSuchKey();     // ERR no such key

 private:
  void Header(char type, uint64_t n);
  void GeneralBulk(std::string_view bytes);
  bool Fits(size_t n) { return out_->size() + n <= end_ || Extend(n); }
  bool Extend(size_t n);

  Buffer* out_;
  int resp_;
  ReplyLimit* limit_ = nullptr;
  size_t start_ = 0;       // of the reply in `out_`
  size_t end_ = SIZE_MAX;  // `out_` may grow to this size before `limit_` is asked again
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RESP_REPLY_H_

#include "node/resp/reply.h"

#include <array>
#include <charconv>
#include <cmath>
#include <cstring>

#include "node/util/numbers.h"

namespace skein::node {
namespace {

// "$12\r\n" and the like: at most 1 + 20 + 2 bytes.
constexpr size_t kHeaderRoom = 24;

constexpr char* PutHeader(char* p, char type, uint64_t n) {
  *p++ = type;
  if (n < 10) {
    *p++ = static_cast<char>('0' + n);
  } else if (n < 100) {
    *p++ = static_cast<char>('0' + n / 10);
    *p++ = static_cast<char>('0' + n % 10);
  } else {
    p = std::to_chars(p, p + 20, n).ptr;
  }
  *p++ = '\r';
  *p++ = '\n';
  return p;
}

constexpr size_t kShortBulk = 32;

struct ShortBulkHeader {
  char text[7];
  uint8_t size;
};

constexpr auto kShortBulkHeaders = [] {
  std::array<ShortBulkHeader, kShortBulk + 1> headers{};
  for (size_t n = 0; n <= kShortBulk; ++n) {
    headers[n].size = static_cast<uint8_t>(PutHeader(headers[n].text, '$', n) - headers[n].text);
  }
  return headers;
}();

// Copies up to kShortBulk bytes, as two parts that may overlap.
inline void CopyShort(char* to, const char* from, size_t size) {
  const auto both_ends = [&](size_t part) {
    std::memcpy(to, from, part);
    std::memcpy(to + size - part, from + size - part, part);
  };
  if (size > 8) return size > 16 ? both_ends(16) : both_ends(8);
  if (size >= 4) return both_ends(4);
  if (size >= 2) return both_ends(2);
  if (size == 1) *to = *from;
}

}  // namespace

bool ReplyWriter::Extend(size_t n) {
  end_ = 0;
  if (!limit_->Allows(out_->size() - start_ + n)) return false;
  if (!out_->TryReserve(n + ReplyLimit::kStep)) {
    limit_->Refuse(Overflow::kClientMemory);
    return false;
  }
  end_ = out_->size() + n + ReplyLimit::kStep;
  return true;
}

void ReplyWriter::Discard() {
  out_->Truncate(start_);
  out_->Shrink();
}

void ReplyWriter::Header(char type, uint64_t n) {
  if (!Fits(kHeaderRoom)) return;
  char* p = out_->Reserve(kHeaderRoom);
  out_->Advance(PutHeader(p, type, n) - p);
}

void ReplyWriter::Status(std::string_view text) {
  Raw("+");
  Raw(text);
  Raw("\r\n");
}

void ReplyWriter::Error(std::string_view text) {
  if (!Fits(text.size() + 3)) return;
  char* p = out_->Reserve(text.size() + 3);
  *p++ = '-';
  for (char c : text) *p++ = (c == '\r' || c == '\n') ? ' ' : c;
  *p++ = '\r';
  *p++ = '\n';
  out_->Advance(text.size() + 3);
}

void ReplyWriter::Integer(int64_t n) {
  if (!Fits(kHeaderRoom)) return;
  char* p = out_->Reserve(kHeaderRoom);
  char* start = p;
  *p++ = ':';
  p = std::to_chars(p, p + 20, n).ptr;
  *p++ = '\r';
  *p++ = '\n';
  out_->Advance(p - start);
}

// Most elements of collections are short. Their path calls nothing, so it saves no registers.
void ReplyWriter::Bulk(std::string_view bytes) {
  const size_t size = bytes.size(), most = out_->size() + sizeof(ShortBulkHeader) + kShortBulk;
  if (size > kShortBulk || most > end_ || most > out_->capacity()) return GeneralBulk(bytes);
  const ShortBulkHeader& header = kShortBulkHeaders[size];
  char* const start = out_->data() + out_->size();
  char* const text = start + header.size;
  out_->Advance(header.size + size + 2);
  std::memcpy(start, &header, sizeof(header));
  text[size] = '\r';
  text[size + 1] = '\n';
  CopyShort(text, bytes.data(), size);
}

[[gnu::noinline]] void ReplyWriter::GeneralBulk(std::string_view bytes) {
  if (!Fits(kHeaderRoom + bytes.size() + 2)) return;
  char* start = out_->Reserve(kHeaderRoom + bytes.size() + 2);
  char* p = PutHeader(start, '$', bytes.size());
  if (!bytes.empty()) std::memcpy(p, bytes.data(), bytes.size());
  p += bytes.size();
  *p++ = '\r';
  *p++ = '\n';
  out_->Advance(p - start);
}

void ReplyWriter::BulkHead(uint64_t size) {
  if (!Fits(kHeaderRoom + size + 2)) return;
  char* const start = out_->Reserve(kHeaderRoom + size + 2);
  out_->Advance(PutHeader(start, '$', size) - start);
}

void ReplyWriter::BulkInteger(int64_t n) {
  char text[24];
  const char* end = std::to_chars(text, text + sizeof(text), n).ptr;
  Bulk({text, static_cast<size_t>(end - text)});
}

void ReplyWriter::Null() { Raw(resp_ == 2 ? std::string_view("$-1\r\n") : std::string_view("_\r\n")); }

void ReplyWriter::NullArray() { Raw(resp_ == 2 ? std::string_view("*-1\r\n") : std::string_view("_\r\n")); }

void ReplyWriter::Array(size_t n) { Header('*', n); }

void ReplyWriter::Map(size_t pairs) {
  if (resp_ == 2) {
    Header('*', pairs * 2);
  } else {
    Header('%', pairs);
  }
}

void ReplyWriter::Set(size_t n) { Header(resp_ == 2 ? '*' : '~', n); }

void ReplyWriter::Push(size_t n) { Header(resp_ == 2 ? '*' : '>', n); }

void ReplyWriter::Double(double d) {
  char text[kDoubleRoom];
  const size_t n = std::isnan(d) ? std::string_view("nan").copy(text, kDoubleRoom) : FormatDouble(d, text);
  if (resp_ == 2) {
    Bulk({text, n});
    return;
  }
  Raw(",");
  Raw({text, n});
  Raw("\r\n");
}

void ReplyWriter::Bool(bool b) {
  if (resp_ == 2) {
    Raw(b ? std::string_view(":1\r\n") : std::string_view(":0\r\n"));
  } else {
    Raw(b ? std::string_view("#t\r\n") : std::string_view("#f\r\n"));
  }
}

void ReplyWriter::Verbatim(std::string_view format, std::string_view text) {
  if (resp_ == 2) {
    Bulk(text);
    return;
  }
  Header('=', format.size() + 1 + text.size());
  Raw(format);
  Raw(":");
  Raw(text);
  Raw("\r\n");
}

void ReplyWriter::WrongType() { Raw("-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"); }
void ReplyWriter::SyntaxError() { Raw("-ERR syntax error\r\n"); }
void ReplyWriter::NotAnInteger() { Raw("-ERR value is not an integer or out of range\r\n"); }
void ReplyWriter::NoSuchKey() { Raw("-ERR no such key\r\n"); }

}  // namespace skein::node

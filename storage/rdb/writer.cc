#include "storage/rdb/writer.h"

#include <bit>
#include <cstring>
#include <limits>

#include "storage/keyspace/entry.h"
#include "storage/rdb/format.h"
#include "storage/rdb/lzf.h"

namespace skein::storage {
namespace {

// Strings up to this size are not worth compressing.
constexpr size_t kCompressFrom = 21;
// A compressed string has to save this much, as in Redis.
constexpr size_t kLeastSaving = 4;
// What a string needs around its bytes: kind, and two lengths at most.
constexpr size_t kMaxStringHead = 19;

// Writes a number's one decimal form as a number of 8, 16 or 32 bits; null if the text is no such number.
char* PutIfInteger(char* at, std::string_view text) {
  constexpr size_t kMostDigits = 11;
  constexpr uint8_t kKind = rdb::kEncoded << 6;
  if (text.empty() || text.size() > kMostDigits || text[0] > '9') return nullptr;
  int64_t n;
  if (!ParseCanonicalInteger(text, &n)) return nullptr;
  if (n == static_cast<int8_t>(n)) return PutLittle(PutByte(at, kKind | rdb::kInt8), static_cast<int8_t>(n));
  if (n == static_cast<int16_t>(n)) return PutLittle(PutByte(at, kKind | rdb::kInt16), static_cast<int16_t>(n));
  if (n == static_cast<int32_t>(n)) return PutLittle(PutByte(at, kKind | rdb::kInt32), static_cast<int32_t>(n));
  return nullptr;
}

}  // namespace

char* PutLength(char* at, uint64_t n) {
  if (n < 1u << 6) return PutByte(at, static_cast<uint8_t>(n));
  if (n < 1u << 14) {
    at = PutByte(at, static_cast<uint8_t>(rdb::k14Bits << 6 | n >> 8));
    return PutByte(at, static_cast<uint8_t>(n));
  }
  if (n <= std::numeric_limits<uint32_t>::max()) {
    return PutLittle(PutByte(at, rdb::k32Bits), __builtin_bswap32(static_cast<uint32_t>(n)));
  }
  return PutLittle(PutByte(at, rdb::k64Bits), __builtin_bswap64(n));
}

void RdbWriter::Length(uint64_t n) {
  char bytes[kMaxStringHead];
  out_->append(bytes, static_cast<size_t>(PutLength(bytes, n) - bytes));
}

void RdbWriter::Part(std::string_view bytes) {
  constexpr size_t kAtOnce = size_t{1} << 20;
  while (!stopped_) {
    out_->append(bytes.substr(0, kAtOnce));
    if (bytes.size() <= kAtOnce) return;
    bytes.remove_prefix(kAtOnce);
    if (pause_) pause_();
  }
}

void RdbWriter::String(std::string_view text, CompressionLuck* luck) {
  if (stopped_) return;
  char head[kMaxStringHead];
  if (const char* end = PutIfInteger(head, text)) {
    out_->append(head, static_cast<size_t>(end - head));
    return;
  }
  const bool compressible = text.size() >= kCompressFrom && text.size() <= kMostCompressed;
  if (compress_ && luck != nullptr && compressible && luck->Try(text.size())) {
    const size_t room = text.size() - kLeastSaving;
    if (scratch_.size() < room) scratch_.resize(room);
    const size_t size = LzfCompress(text, scratch_.data(), room);
    luck->Tried(size != 0);
    if (size != 0) {
      char* end = PutByte(head, rdb::kEncoded << 6 | rdb::kLzf);
      end = PutLength(PutLength(end, size), text.size());
      out_->append(head, static_cast<size_t>(end - head));
      out_->append(scratch_, 0, size);
      return;
    }
  }
  out_->append(head, static_cast<size_t>(PutLength(head, text.size()) - head));
  Part(text);
}

}  // namespace skein::storage

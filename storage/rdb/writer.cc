#include "storage/rdb/writer.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>

#include "storage/base/copy_once.h"
#include "storage/keyspace/entry.h"
#include "storage/rdb/format.h"
#include "storage/rdb/lzf.h"
#include "storage/rdb/lzf_stream.h"

namespace skein::storage {
namespace {

// Strings up to this size are compressed in one piece.
constexpr size_t kMaxShortString = size_t{64} << 10;
// Redis 6 cannot decompress longer strings.
constexpr uint64_t kMaxCompressedString = std::numeric_limits<uint32_t>::max();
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
  for (size_t at = 0; at < bytes.size() && !stopped_; at += kAtOnce) {
    out_->append(bytes.substr(at, kAtOnce));
    if (pause_) pause_();
  }
}

bool RdbWriter::Compresses(uint64_t size, const CompressionLuck* luck) const {
  return compress_ && luck != nullptr && size >= effort_.min_size && size <= kMaxCompressedString;
}

void RdbWriter::CompressedHead(uint64_t compressed, uint64_t size) {
  char head[kMaxStringHead];
  const char* const end = PutLength(PutLength(PutByte(head, rdb::kEncoded << 6 | rdb::kLzf), compressed), size);
  out_->append(head, static_cast<size_t>(end - head));
}

bool RdbWriter::CompressShort(std::string_view text, CompressionLuck* luck) {
  const bool quick = text.size() > effort_.quick_above;
  // With a reduced effort, a run of failures also suspends the attempts on larger strings.
  if (!luck->Try(effort_.min_size >= CompressionLuck::kSmall ? 0 : text.size())) return false;
  // The library gives up when the output is full.
  const size_t capacity = quick ? text.size() / 16 : text.size() - kLeastSaving;
  if (scratch_.size() < capacity) scratch_.resize(capacity);
  const size_t size = LzfCompress(text, scratch_.data(), capacity);
  luck->Tried(size != 0);
  if (size == 0) return false;
  CompressedHead(size, text.size());
  out_->append(scratch_, 0, size);
  return true;
}

// The compressed size precedes the bytes. If they are too many to keep, a second pass produces them again.
bool RdbWriter::CompressLong(uint64_t size, Parts parts) {
  const bool quick = size > effort_.quick_above;
  const uint64_t limit = quick ? size / 8 : size - size / 32;
  uint64_t read = 0, compressed = 0;
  const auto encode = [&](LzfSink sink) {
    LzfEncoder encoder(quick);
    parts([&](std::string_view part) {
      for (size_t at = 0; at < part.size() && compressed <= limit && !stopped_; at += kMaxShortString) {
        const std::string_view some = part.substr(at, kMaxShortString);
        read += some.size();
        encoder.Add(some, sink);
      }
    });
    encoder.Finish(sink);
  };
  const uint64_t max_kept = std::min(limit, uint64_t{quick ? 1u : 16u} << 20);
  std::string kept;
  kept.reserve(max_kept);  // growing would leave copies behind
  encode([&](std::string_view bytes) {
    const bool complete = kept.size() == compressed;
    compressed += bytes.size();
    if (complete && compressed <= max_kept && compressed <= read) kept += bytes;
  });
  if (compressed <= limit) {
    CompressedHead(compressed, size);
    kept.size() == compressed ? Part(kept) : encode([this](std::string_view bytes) { Part(bytes); });
  }
  Discard(kept);
  return compressed <= limit;
}

void RdbWriter::String(std::string_view text, CompressionLuck* luck) {
  if (stopped_) return;
  char head[kMaxStringHead];
  if (const char* end = PutIfInteger(head, text)) {
    out_->append(head, static_cast<size_t>(end - head));
    return;
  }
  if (text.size() > kMaxShortString) {
    const auto whole = [text](LzfSink sink) { sink(text); };
    return String(text.size(), whole, luck);
  }
  if (Compresses(text.size(), luck) && CompressShort(text, luck)) return;
  out_->append(head, static_cast<size_t>(PutLength(head, text.size()) - head));
  out_->append(text);
}

void RdbWriter::String(uint64_t size, Parts parts, CompressionLuck* luck) {
  if (stopped_) return;
  if (Compresses(size, luck)) {
    if (size <= kMaxShortString) {
      std::string whole;
      whole.reserve(size);
      parts([&whole](std::string_view part) { whole += part; });
      return String(whole, luck);
    }
    if (CompressLong(size, parts)) return;
  }
  Length(size);
  parts([this](std::string_view part) { Part(part); });
}

}  // namespace skein::storage

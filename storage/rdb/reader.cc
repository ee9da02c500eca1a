#include "storage/rdb/reader.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <utility>

#include "fmt/format.h"
#include "storage/base/copy_once.h"
#include "storage/rdb/format.h"
#include "storage/rdb/lzf.h"
#include "storage/rdb/lzf_stream.h"

namespace skein::storage {

static_assert(std::endian::native == std::endian::little);

bool RdbReader::Fail(absl::Status status) {
  status_ = std::move(status);
  return false;
}

bool RdbReader::Truncated() { return Fail(absl::DataLossError("unexpected end of data")); }

bool RdbReader::SizeAllowed(uint64_t size) {
  if (size <= max_string_) return true;
  return Fail(absl::UnimplementedError(fmt::format("a string of {} bytes exceeds the limit of {}", size, max_string_)));
}

[[gnu::always_inline]] inline bool RdbReader::LengthOrEncoding(uint64_t* length, bool* encoded) {
  uint8_t first;
  if (!Little(&first)) return false;
  *encoded = false;
  switch (first >> 6) {
    case rdb::k6Bits:
      *length = first;
      return true;
    case rdb::k14Bits: {
      uint8_t second;
      if (!Little(&second)) return false;
      *length = uint64_t{first & 0x3fu} << 8 | second;
      return true;
    }
    case rdb::kEncoded:
      *length = first & 0x3f;
      *encoded = true;
      return true;
    default:
      break;
  }
  if (first == rdb::k32Bits) {
    uint32_t swapped;
    if (!Little(&swapped)) return false;
    *length = __builtin_bswap32(swapped);
    return true;
  }
  if (first == rdb::k64Bits) {
    uint64_t swapped;
    if (!Little(&swapped)) return false;
    *length = __builtin_bswap64(swapped);
    return true;
  }
  return Fail(absl::DataLossError(fmt::format("unknown length encoding {}", first)));
}

bool RdbReader::Length(uint64_t* length) {
  bool encoded;
  if (!LengthOrEncoding(length, &encoded)) return false;
  return !encoded || Fail(absl::DataLossError("an encoded string where a length should be"));
}

template <typename T>
bool RdbReader::Integer(std::string* storage, std::string_view* text) {
  T number;
  if (!Little(&number)) return false;
  char digits[24];
  const auto [end, error] = std::to_chars(digits, digits + sizeof(digits), int64_t{number});
  storage->assign(digits, end);
  *text = *storage;
  return true;
}

bool RdbReader::Compressed(std::string* storage, std::string_view* text, uint64_t most,
                           absl::FunctionRef<void(std::string_view)> part) {
  uint64_t compressed;
  uint64_t size;
  if (!Length(&compressed) || !Length(&size)) return false;
  if (compressed > in_->left()) return Truncated();
  if (!LzfPlausible(compressed, size)) {
    return Fail(absl::DataLossError(fmt::format("{} bytes do not decompress to {}", compressed, size)));
  }
  if (!SizeAllowed(size) || !SizeAllowed(compressed)) return false;
  constexpr uint64_t kMaxInOnePiece = 1u << 20;
  if (size > std::max(most, kMaxInOnePiece)) {
    *text = {};
    LzfDecoder decoder(size);
    bool intact = true;
    if (!InParts(compressed, [&](std::string_view some) { intact = intact && decoder.Add(some, part); })) return false;
    return (intact && decoder.complete()) || Damaged("a compressed string is damaged");
  }
  const char* const bytes = in_->Take(compressed);
  if (bytes == nullptr) return Truncated();
  // Memory that is worth mentioning is taken for what is there, not for what is claimed.
  constexpr uint64_t kLarge = 16u << 20;
  if (size > kLarge && LzfSize({bytes, compressed}) != size) {
    return Fail(absl::DataLossError("a compressed string is damaged"));
  }
  storage->resize(size);
  if (!LzfDecompress({bytes, compressed}, storage->data(), size)) {
    return Fail(absl::DataLossError("a compressed string is damaged"));
  }
  if (compressed >= kLeastReleased) in_->Release({bytes, compressed});
  *text = *storage;
  return true;
}

bool RdbReader::LastingString(std::string* storage, std::string_view* text) {
  if (!String(storage, text)) return false;
  if (in_->is_stable() || text->data() == storage->data()) return true;
  storage->assign(*text);
  if (text->size() >= kLeastReleased) in_->Release(*text);
  *text = *storage;
  return true;
}

bool RdbReader::SkipString(uint64_t* bytes) {
  uint64_t stored;
  bool encoded;
  if (!LengthOrEncoding(&stored, &encoded)) return false;
  uint64_t size = stored;
  if (encoded && stored == rdb::kLzf) {
    if (!Length(&stored) || !Length(&size)) return false;
  } else if (encoded) {
    if (stored > rdb::kInt32) return Damaged("unknown string encoding");
    size = stored = uint64_t{1} << stored;
  }
  if (!SizeAllowed(size)) return false;
  *bytes += size;
  return stored <= in_->left() ? InParts(stored, [](std::string_view) {}) : Truncated();
}

bool RdbReader::InParts(uint64_t size, absl::FunctionRef<void(std::string_view)> part) {
  constexpr uint64_t kPart = 64u << 10;
  while (size > 0) {
    const uint64_t count = std::min(size, kPart);
    const char* const bytes = in_->Take(count);
    if (bytes == nullptr) return Truncated();
    part({bytes, count});
    size -= count;
  }
  return true;
}

bool RdbReader::String(std::string* storage, std::string_view* text, uint64_t most,
                       absl::FunctionRef<void(std::string_view)> part) {
  uint64_t length;
  bool encoded;
  if (!LengthOrEncoding(&length, &encoded)) return false;
  if (!encoded) {
    if (length > in_->left()) return Truncated();
    if (!SizeAllowed(length)) return false;
    if (length > most) {
      *text = {};
      return InParts(length, part);
    }
    const char* const bytes = in_->Take(length);
    if (bytes == nullptr) return Truncated();
    *text = {bytes, length};
    return true;
  }
  switch (length) {
    case rdb::kInt8:
      return Integer<int8_t>(storage, text);
    case rdb::kInt16:
      return Integer<int16_t>(storage, text);
    case rdb::kInt32:
      return Integer<int32_t>(storage, text);
    case rdb::kLzf:
      return Compressed(storage, text, most, part);
    default:
      return Fail(absl::DataLossError(fmt::format("unknown string encoding {}", length)));
  }
}

}  // namespace skein::storage

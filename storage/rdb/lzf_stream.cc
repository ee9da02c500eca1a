#include "storage/rdb/lzf_stream.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace skein::storage {
namespace {

constexpr size_t kMaxLiterals = 32, kMinMatch = 3, kMaxMatch = 264, kMaxDistance = 8192;
constexpr size_t kLongMatchCode = 7;
constexpr size_t kLzfBlock = 248 * kMaxMatch;  // about 64 KiB
constexpr int kLzfHashBits = 14;

// Reads four bytes.
uint32_t HashOfThree(const char* at) {
  uint32_t word;
  std::memcpy(&word, at, sizeof(word));
  return (word << 8) * 2654435761u >> (32 - kLzfHashBits);
}

size_t MatchLength(const char* a, const char* b, size_t limit) {
  static_assert(std::endian::native == std::endian::little);
  size_t length = 0;
  for (uint64_t x = 0, y = 0; length + sizeof(x) <= limit; length += sizeof(x)) {
    std::memcpy(&x, a + length, sizeof(x));
    std::memcpy(&y, b + length, sizeof(y));
    if (x != y) return length + static_cast<size_t>(std::countr_zero(x ^ y)) / 8;
  }
  while (length < limit && a[length] == b[length]) ++length;
  return length;
}

char* PutLiterals(char* out, const char* from, size_t count) {
  for (; count >= kMaxLiterals; count -= kMaxLiterals, from += kMaxLiterals, out += kMaxLiterals) {
    *out++ = kMaxLiterals - 1;
    std::memcpy(out, from, kMaxLiterals);
  }
  if (count != 0) *out++ = static_cast<char>(count - 1);
  for (; count != 0; --count) *out++ = *from++;
  return out;
}

char* PutMatch(char* out, size_t length, size_t distance) {
  const size_t code = std::min(length - 2, kLongMatchCode);
  *out++ = static_cast<char>(code << 5 | (distance - 1) >> 8);
  if (code == kLongMatchCode) *out++ = static_cast<char>(length - 2 - code);
  *out++ = static_cast<char>(distance - 1);
  return out;
}

// A match may overlap its own output. Writes up to kMaxLiterals bytes past its end.
void CopyMatch(char* out, size_t length, size_t distance) {
  const char* const from = out - distance;
  if (distance >= kMaxLiterals) {
    for (size_t done = 0; done < length; done += kMaxLiterals) std::memcpy(out + done, from + done, kMaxLiterals);
  } else if (distance == 1) {
    std::memset(out, *from, length);
  } else {
    for (size_t done = 0; done < length; done += distance + done) {
      std::memcpy(out + done, from, std::min(distance + done, length - done));
    }
  }
}

}  // namespace

LzfEncoder::LzfEncoder(bool quick)
    : quick_(quick), positions_(size_t{1} << kLzfHashBits), out_(kLzfBlock + kLzfBlock / kMaxLiterals + 1, '\0') {
  window_.reserve(kMaxDistance + kLzfBlock);
}

void LzfEncoder::Add(std::string_view bytes, LzfSink sink) {
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, history_ + kLzfBlock - window_.size());
    window_ += part;
    bytes.remove_prefix(part.size());
    if (window_.size() == history_ + kLzfBlock) EncodeBlock(sink);
  }
}

void LzfEncoder::EncodeBlock(LzfSink sink) {
  constexpr size_t kQuickProbes = kLzfBlock / 48, kMissesBeforeSkipping = 128;
  const char* const in = window_.data();
  uint16_t* const positions = positions_.data();
  const size_t end = window_.size(), dropped = dropped_;
  char* out = out_.data();
  size_t at = history_, literals = at, repeat = repeat_;
  for (size_t probes = quick_ ? kQuickProbes : kLzfBlock; probes != 0 && at + sizeof(uint32_t) <= end; --probes) {
    const uint32_t hash = HashOfThree(in + at);
    const size_t limit = std::min(kMaxMatch, end - at);
    size_t distance = repeat, length = limit;
    if (repeat == 0 || std::memcmp(in + at, in + at - repeat, limit) != 0) {
      distance = static_cast<uint16_t>(dropped + at - positions[hash]);
      length = distance - 1 < std::min(at, kMaxDistance) ? MatchLength(in + at, in + at - distance, limit) : 0;
    }
    positions[hash] = static_cast<uint16_t>(dropped + at);
    repeat = length == limit ? distance : 0;
    if (length < kMinMatch) {
      // Hurries through random data. The step depends on the content, so a repetition is probed at the same places.
      at += at - literals < kMissesBeforeSkipping ? 1 : 1 + hash % 64;
      continue;
    }
    out = PutMatch(PutLiterals(out, in + literals, at - literals), length, distance);
    literals = at += length;
    if (at + sizeof(uint32_t) > end) break;
    positions[HashOfThree(in + at - 2)] = static_cast<uint16_t>(dropped + at - 2);
    positions[HashOfThree(in + at - 1)] = static_cast<uint16_t>(dropped + at - 1);
  }
  out = PutLiterals(out, in + literals, end - literals);
  repeat_ = repeat;
  history_ = std::min(end, kMaxDistance);
  dropped_ += end - history_;
  window_.erase(0, end - history_);
  sink({out_.data(), static_cast<size_t>(out - out_.data())});
}

LzfDecoder::LzfDecoder(uint64_t size) : left_(size), window_(kLzfBlock + kMaxMatch + kMaxLiterals, '\0') {}

bool LzfDecoder::Add(std::string_view bytes, LzfSink sink) {
  const size_t size = pending_.append(bytes).size();
  pending_.append(kMaxLiterals, '\0');  // so that all literals are copied with one fixed size
  const auto* const in = reinterpret_cast<const uint8_t*>(pending_.data());
  char* const window = window_.data();
  size_t at = 0;
  while (at < size) {
    const size_t head = in[at], code = head >> 5;
    const size_t token = code == 0 ? head + 2 : code == kLongMatchCode ? 3 : 2;
    if (token > size - at) break;
    const size_t length = code == 0 ? head + 1 : code + 2 + (code == kLongMatchCode ? in[at + 1] : 0);
    if (length > left_) return false;
    if (code == 0) {
      std::memcpy(window + end_, in + at + 1, kMaxLiterals);
    } else {
      const size_t distance = ((head & 31) << 8 | in[at + token - 1]) + 1;
      if (distance > end_) return false;
      CopyMatch(window + end_, length, distance);
    }
    at += token;
    left_ -= length;
    end_ += length;
    if (end_ >= kLzfBlock || left_ == 0) Flush(sink);
  }
  pending_.erase(size).erase(0, at);
  return true;
}

void LzfDecoder::Flush(LzfSink sink) {
  sink({window_.data() + history_, end_ - history_});
  history_ = std::min(end_, kMaxDistance);
  std::memmove(window_.data(), window_.data() + end_ - history_, history_);
  end_ = history_;
}

}  // namespace skein::storage

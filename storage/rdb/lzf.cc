#include "storage/rdb/lzf.h"

#include <liblzf/lzf.h>

#include <algorithm>
#include <cstring>
#include <limits>

namespace skein::storage {
namespace {

// The library counts in unsigned int.
constexpr size_t kMost = std::numeric_limits<unsigned int>::max();

// Copying this many bytes takes no call, so it is faster than copying fewer.
constexpr size_t kWideCopy = 16;

// Writes `length` bytes that repeat those from `distance` before `to`. There is `room` for at least as many.
void RepeatBytes(char* to, size_t distance, size_t length, size_t room) {
  const char* const from = to - distance;
  if (length <= std::min(distance, kWideCopy) && room >= kWideCopy) {
    char bytes[kWideCopy];
    std::memcpy(bytes, from, kWideCopy);
    std::memcpy(to, bytes, kWideCopy);
  } else if (distance == 1) {
    std::memset(to, *from, length);
  } else {
    // Each step doubles what the next can copy without overlap.
    for (size_t done = 0; done < length; done += distance + done) {
      std::memcpy(to + done, from, std::min(distance + done, length - done));
    }
  }
}

}  // namespace

size_t LzfCompress(std::string_view in, char* out, size_t room) {
  if (in.size() > kMost || room > kMost) return 0;
  return lzf_compress(in.data(), static_cast<unsigned int>(in.size()), out, static_cast<unsigned int>(room));
}

bool LzfPlausible(uint64_t compressed, uint64_t size) {
  constexpr uint64_t kMostForAByte = 264 / 3;
  return compressed > 0 && size > 0 && (size - 1) / kMostForAByte < compressed;
}

uint64_t LzfSize(std::string_view in) {
  // Of the first byte of a piece: below 32 it is one less than the number of bytes that follow as they are; else its
  // upper three bits are two less than the length of what is repeated, 7 means that a byte more is added, and a byte of
  // the distance ends it.
  uint64_t size = 0;
  for (size_t at = 0; at < in.size();) {
    const auto head = static_cast<unsigned char>(in[at++]);
    if (head < 32) {
      at += head + 1u;
      size += head + 1u;
    } else {
      uint64_t length = head >> 5;
      if (length == 7) {
        if (at >= in.size()) return 0;
        length += static_cast<unsigned char>(in[at++]);
      }
      ++at;
      size += length + 2;
    }
    if (at > in.size()) return 0;
  }
  return size;
}

bool LzfDecompress(std::string_view in, char* out, size_t size) {
  if (in.empty() || size == 0 || in.size() > kMost || size > kMost) return false;
  size_t at = 0, written = 0;
  const auto next = [&] { return size_t{static_cast<unsigned char>(in[at++])}; };
  while (at < in.size()) {
    const size_t head = next();
    const size_t left = in.size() - at, room = size - written;
    size_t length = head + 1;
    if (head < kWideCopy && std::min(left, room) >= kWideCopy) {
      std::memcpy(out + written, in.data() + at, kWideCopy);
      at += length;
    } else if (head < 32) {
      if (length > std::min(left, room)) return false;
      std::memcpy(out + written, in.data() + at, length);
      at += length;
    } else {
      const bool is_long = head >> 5 == 7;
      if (left < (is_long ? 2U : 1U)) return false;
      length = (head >> 5) + 2 + (is_long ? next() : 0);
      const size_t distance = ((head & 31) << 8 | next()) + 1;
      if (distance > written || length > room) return false;
      RepeatBytes(out + written, distance, length, room);
    }
    written += length;
  }
  return written == size;
}

}  // namespace skein::storage

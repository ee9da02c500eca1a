#include "storage/rdb/lzf.h"

#include <liblzf/lzf.h>

#include <limits>

namespace skein::storage {
namespace {

// The library counts in unsigned int.
constexpr size_t kMost = std::numeric_limits<unsigned int>::max();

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
  return lzf_decompress(in.data(), static_cast<unsigned int>(in.size()), out, static_cast<unsigned int>(size)) == size;
}

}  // namespace skein::storage

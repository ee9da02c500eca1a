#include "storage/rdb/lz4_block.h"

#include <lz4.h>

#include <cstdint>
#include <cstring>

#include "glog/logging.h"

namespace skein::storage {

std::string CompressLz4Block(std::string_view bytes) {
  CHECK_LE(bytes.size(), kMaxLz4BlockBytes);
  const auto size = static_cast<int32_t>(bytes.size());
  const int room = LZ4_compressBound(size);
  std::string block(sizeof(size) + static_cast<size_t>(room), '\0');
  std::memcpy(block.data(), &size, sizeof(size));
  const int written = LZ4_compress_default(bytes.data(), block.data() + sizeof(size), size, room);
  block.resize(sizeof(size) + static_cast<size_t>(written));
  return block;
}

bool ExpandLz4Block(std::string_view block, std::string* out) {
  uint32_t size = 0;
  if (block.size() <= sizeof(size) || block.size() > 2 * kMaxLz4BlockBytes) return false;
  std::memcpy(&size, block.data(), sizeof(size));
  if (size > kMaxLz4BlockBytes) return false;
  block.remove_prefix(sizeof(size));
  const size_t start = out->size();
  out->resize(start + size);
  const int wanted = static_cast<int>(size);
  return LZ4_decompress_safe(block.data(), out->data() + start, static_cast<int>(block.size()), wanted) == wanted;
}

}  // namespace skein::storage

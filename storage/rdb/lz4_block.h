// Compresses messages that cross a slow network. A block is its original size (4 bytes) and LZ4 data. Any thread.
#ifndef SKEIN_STORAGE_RDB_LZ4_BLOCK_H_
#define SKEIN_STORAGE_RDB_LZ4_BLOCK_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace skein::storage {

inline constexpr size_t kMaxLz4BlockBytes = size_t{1} << 20;

// `bytes` has at most kMaxLz4BlockBytes.
std::string CompressLz4Block(std::string_view bytes);
// Appends the original bytes. Returns false if the block is malformed.
[[nodiscard]] bool ExpandLz4Block(std::string_view block, std::string* out);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_LZ4_BLOCK_H_

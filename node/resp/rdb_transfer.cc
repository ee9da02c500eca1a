#include "node/resp/rdb_transfer.h"

#include <algorithm>
#include <cstring>

#include "node/resp/resp.h"

namespace skein::node {

std::optional<RdbTransfer> RdbTransfer::Begin(std::string_view line) {
  constexpr std::string_view kMarked = "$EOF:";
  constexpr size_t kMarkSize = 40;
  RdbTransfer transfer;
  int64_t size = 0;
  if (line.starts_with(kMarked) && line.size() == kMarked.size() + kMarkSize) {
    transfer.mark_ = line.substr(kMarked.size());
  } else if (line.starts_with('$') && ParseInteger(line.substr(1), &size) && size >= 0) {
    transfer.size_ = static_cast<uint64_t>(size);
    transfer.done_ = size == 0;
  } else {
    return std::nullopt;
  }
  return transfer;
}

std::string_view RdbTransfer::Take(std::string_view* in) {
  if (done_ || in->empty()) return {};
  size_t size = 0;
  if (mark_.empty()) {
    size = std::min<uint64_t>(in->size(), size_ - taken_);
    done_ = taken_ + size == size_;
  } else if (const void* const mark = memmem(in->data(), in->size(), mark_.data(), mark_.size())) {
    size = static_cast<size_t>(static_cast<const char*>(mark) - in->data());
    done_ = true;
  } else {
    size = in->size() - std::min(in->size(), mark_.size() - 1);
  }
  const std::string_view bytes = in->substr(0, size);
  in->remove_prefix(size + (done_ ? mark_.size() : 0));
  taken_ += size;
  return bytes;
}

}  // namespace skein::node

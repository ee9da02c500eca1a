#include "storage/base/copy_once.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>

namespace skein::storage {

void CopyOnce(std::string_view bytes, absl::FunctionRef<void(std::string_view)> copy) {
  constexpr size_t kStep = size_t{1} << 20;
  if (bytes.size() < kLeastReleased) return copy(bytes);
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  const size_t kept = kKeptByCopyOnce + -reinterpret_cast<uintptr_t>(bytes.data()) % page;
  copy(bytes.substr(0, kept));
  for (size_t at = kept; at < bytes.size(); at += kStep) {
    const std::string_view piece = bytes.substr(at, kStep);
    copy(piece);
    // A failure only leaves the pages resident.
    madvise(const_cast<char*>(piece.data()), piece.size() / page * page, MADV_DONTNEED);
  }
}

char* CopyOnce(std::string_view bytes, char* to) {
  CopyOnce(bytes, [&to](std::string_view piece) { to = std::ranges::copy(piece, to).out; });
  return to;
}

void Discard(std::string_view bytes) {
  CopyOnce(bytes, [](std::string_view) {});
}

}  // namespace skein::storage

// What a copy of a governed shard's data confirms, and therefore what it survives (bus/quorum/README.md).
#ifndef SKEIN_BUS_API_COPY_KIND_H_
#define SKEIN_BUS_API_COPY_KIND_H_

#include <cstdint>

namespace skein::bus {

// A later kind survives more. A copy that has not survived gets a new ID, and so is no longer in sync.
enum class CopyKind : uint8_t {
  kMemory,  // It confirms what it has in memory, and ends with its process.
  kAof,     // It confirms what it has written to the kernel, and ends if the host stops before the process does.
  kDisk,    // It confirms what it has synced.
};

// The value of cluster_quorum_copy_kind.
constexpr const char* CopyKindName(CopyKind kind) {
  return kind == CopyKind::kMemory ? "memory" : kind == CopyKind::kAof ? "aof" : "disk";
}

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_COPY_KIND_H_

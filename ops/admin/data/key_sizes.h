// Estimates of the sizes of keys, which bound the batches of an import and predict the target's memory use.
#ifndef SKEIN_OPS_ADMIN_DATA_KEY_SIZES_H_
#define SKEIN_OPS_ADMIN_DATA_KEY_SIZES_H_

#include <cstdint>
#include <span>
#include <vector>

#include "ops/admin/data/primaries.h"

namespace skein::admin {

// The bytes of each key, from MEMORY USAGE or, if the servers refuse that, from its length. 0 for a missing key.
absl::StatusOr<std::vector<uint64_t>> EstimateSizes(Primaries& servers, std::span<const Key> keys);

// The same for ForEachRun. A short collection may have large elements, so estimates from lengths are raised.
absl::StatusOr<std::vector<uint64_t>> SizesForRuns(Primaries& servers, std::span<const Key> keys);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_KEY_SIZES_H_

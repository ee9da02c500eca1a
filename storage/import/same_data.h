// Compares the RDB file with data that has been loaded from an AOF. Any thread.
#ifndef SKEIN_STORAGE_IMPORT_SAME_DATA_H_
#define SKEIN_STORAGE_IMPORT_SAME_DATA_H_

#include <memory>
#include <vector>

#include "storage/folder/options.h"
#include "storage/shard/shard.h"

namespace skein::storage {

enum class Likeness {
  kExact,
  // Redis does not log every change to a stream or a HyperLogLog, so its own two files can differ in these. Only the
  // last ID of a stream counts, and only the name of a HyperLogLog.
  kOfRedisFiles,
};

// Whether the RDB file holds what the shards do. A missing file holds nothing, and a damaged one never matches.
bool DumpHoldsTheSame(const DataSetOptions& options, const std::vector<std::unique_ptr<Shard>>& shards,
                      Likeness likeness = Likeness::kExact);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_SAME_DATA_H_

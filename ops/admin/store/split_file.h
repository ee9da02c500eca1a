// A file whose size is not known in advance, stored as several so that no upload runs out of parts.
#ifndef SKEIN_OPS_ADMIN_STORE_SPLIT_FILE_H_
#define SKEIN_OPS_ADMIN_STORE_SPLIT_FILE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "ops/admin/store/store.h"

namespace skein::admin {

// part-0.rdb continues in part-0.1.rdb, part-0.2.rdb and so on. Each has this size, except that the last is smaller.
inline constexpr uint64_t kVolumeBytes = uint64_t{64} << 30;

// Appends the name of each volume to `names`. Both pointers outlive the result.
absl::StatusOr<std::unique_ptr<FileWriter>> CreateSplitFile(BackupWriter* store, const std::string& name,
                                                            std::vector<std::string>* names,
                                                            uint64_t volume_bytes = kVolumeBytes);

// NotFound if the first volume is missing, and DataLoss if a later one is.
absl::StatusOr<std::unique_ptr<storage::File>> OpenSplitFile(BackupReader& store, const std::string& name,
                                                             uint64_t volume_bytes = kVolumeBytes);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_SPLIT_FILE_H_

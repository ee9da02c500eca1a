// Keeps the use of keys across a clean restart from the AOF, whose records do not include reads. The file is optional:
// failures are only logged, and a truncated or damaged file is used up to the damage.
#ifndef SKEIN_STORAGE_FOLDER_KEY_USE_FILE_H_
#define SKEIN_STORAGE_FOLDER_KEY_USE_FILE_H_

#include <chrono>
#include <string>

#include "storage/base/file.h"
#include "storage/base/types.h"
#include "storage/shard/shard.h"

namespace skein::storage {

// After the shard's log has been closed at `end`. Does nothing unless the policy evicts by use.
void SaveKeyUse(FileSystem* fs, const std::string& append_dir, const Shard& shard, Lsn end,
                std::chrono::steady_clock::time_point deadline);
// After the log has been replayed up to `end`. Ignores a file for another LSN, and deletes the file in any case.
void LoadKeyUse(FileSystem* fs, const std::string& append_dir, Shard* shard, Lsn end);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_KEY_USE_FILE_H_

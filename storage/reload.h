// Reading the files of a running data set back into memory: DEBUG RELOAD and DEBUG LOADAOF.
#ifndef SKEIN_STORAGE_RELOAD_H_
#define SKEIN_STORAGE_RELOAD_H_

#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "storage/folder/options.h"
#include "storage/shard/shard.h"

namespace skein::storage {

class LogSet;

// Makes all records of `live`, the shards of `logs`, durable, and replays the files into `into`.
absl::Status ReplayLogs(const DataSetOptions& options, LogSet* logs, const std::vector<Shard*>& live,
                        const std::vector<std::unique_ptr<Shard>>& into);

// Whether a key is in both shards.
bool SharesKeys(const Shard& a, Shard& b);

// The following write nothing to the log of `to`, and tell its observers nothing about keys. Between commands.
// Copies all keys and stored definitions, replacing those of the same name.
void CopyContent(const Shard& from, Shard* to);
// Exchanges the keys of `to` for those of `from`, which has the same digest. No snapshot may be running.
void ReplaceWithEqual(const Shard& from, Shard* to);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RELOAD_H_

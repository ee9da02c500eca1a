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

// Makes all records of the `live` shards, which write to `logs`, durable. Then replays the files into `into`.
absl::Status ReplayLogs(const DataSetOptions& options, LogSet* logs, const std::vector<Shard*>& live,
                        const std::vector<std::unique_ptr<Shard>>& into);

// Whether any key exists in both shards.
bool SharesKeys(const Shard& a, Shard& b);

// Call the next two functions between commands. They write nothing to the log of `to`, and do not notify its observers
// of key changes.
// Copies all keys and stored definitions, replacing those of the same name.
void CopyContent(const Shard& from, Shard* to);
// Exchanges the keys of `to` for those of `from`, which has the same digest. No snapshot may be running.
void ReplaceWithEqual(const Shard& from, Shard* to);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RELOAD_H_

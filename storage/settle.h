// Chooses what to load at startup if the data directory has several candidates: Skein's AOF, an RDB file, or an AOF of
// Redis or Valkey. See storage/folder/newest.h and FindImport. The others are kept under new names, unless the winner
// contains all their data.
//
// One thread. Functions that change files need the directory's lock.
#ifndef SKEIN_STORAGE_SETTLE_H_
#define SKEIN_STORAGE_SETTLE_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/data_set.h"
#include "storage/folder/manifest.h"
#include "storage/folder/newest.h"
#include "storage/folder/recovery.h"
#include "storage/shard/shard.h"

namespace skein::storage {

// With appendonly no: whether the directory has an AOF, even an incomplete one, that is not another server's. Changes
// nothing.
absl::StatusOr<bool> HoldsLogs(const DataSetOptions& options);

// These describe the logs from the manifest alone, and after their files have been read.
FoundLog FoundIn(const Manifest& manifest);
FoundLog FoundIn(const Manifest& manifest, const std::vector<ShardRecovery>& found);

// Decides whether the logs or the RDB file are newer. An RDB file that was put there after a clean stop always
// replaces an implied AOF. Fails if one of the two may have been restored and the other would win.
// `shards` is the content of the logs, if they have been read.
// Changes nothing. Fails if the RDB file may be newer but cannot be read.
absl::StatusOr<Verdict> Weigh(const DataSetOptions& options, const FoundLog& log,
                              const std::vector<std::unique_ptr<Shard>>* shards);

// What is to be opened.
struct Ready {
  bool logs = false;  // open the logs, or create them with append_only; otherwise load the RDB file, if any
  // Without logs: the files older than the RDB file. Pass them to KeepOlder once it has loaded.
  std::vector<std::string> older = {};
};
// Call it before reading any log. Completes an interrupted change, and imports the files of Redis or Valkey, or an RDB
// file that was saved after the log ended.
absl::StatusOr<Ready> MakeReady(const DataSetOptions& options);
// The same after a verdict that is not kLog. The logs are closed.
absl::StatusOr<Ready> TakeDump(const DataSetOptions& options, const Verdict& verdict);
// Renames `name` in options.dir, because `newer` supersedes it.
absl::Status KeepOlder(const DataSetOptions& options, const std::string& name, const std::string& newer);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SETTLE_H_

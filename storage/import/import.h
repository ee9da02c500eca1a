// What Redis or Valkey left in a data folder: found, read into shards, and converted into a data set of Skein's.
//
// Any thread; a call works on its own thread and a few more. Finding and reading change no file.
#ifndef SKEIN_STORAGE_IMPORT_IMPORT_H_
#define SKEIN_STORAGE_IMPORT_IMPORT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/folder/dump_head.h"
#include "storage/folder/options.h"
#include "storage/import/skip_log.h"
#include "storage/shard/shard.h"

namespace skein::storage {

struct ImportSource {
  enum class Kind : uint8_t {
    kFolder,      // appendonlydir of Redis 7 or Valkey
    kSingleFile,  // appendonly.aof of older ones, with or without an RDB in front
    kRdb,         // dump.rdb
  };
  Kind kind;
  std::string name;  // in options.dir: what is read, and moved aside afterwards
  std::string path;  // of the file that says what there is: the manifest, or the file itself
  // In options.dir: what is older than that, and is moved aside as well.
  std::vector<std::string> older = {};
  // An AOF that may be a leftover. ReadImport refuses it unless the RDB file has the same data.
  bool doubtful = false;
};

// What there is to convert; nothing if there is a data set of Skein's, or nothing at all. The result has the data that
// Redis would load with this appendonly setting. File times only decide whether the other file is compared.
absl::StatusOr<std::optional<ImportSource>> FindImport(const DataSetOptions& options);

// What the RDB file says of itself; nothing if there is none. Errors as of ReadDumpHead.
absl::StatusOr<std::optional<DumpHead>> FindDump(const DataSetOptions& options);
// The positions in the RDB file, if this node can continue from them. Loading the file reports any error.
std::vector<LogPosition> UsablePositions(const DataSetOptions& options);
// What a person is told who starts a node on an RDB file that cannot be read for this reason.
absl::Status OfImportedRdb(const std::string& path, const absl::Status& status);

struct ImportReport {
  uint64_t keys = 0;      // read from RDB files
  uint64_t commands = 0;  // run
  uint64_t expired = 0;   // keys of an RDB file that were past their time
  uint64_t cut_bytes = 0;
  std::string cut;       // what was cut, in words; empty if nothing was
  bool has_rdb = false;  // an RDB file or preamble was read
  bool valkey = false;   // Valkey wrote it
  SkipLog skipped;
};

// FailedPrecondition, in words, if keys may not be in this database.
absl::Status CheckImportDatabase(const DataSetOptions& options, uint64_t db);

// Shards without logs, as many as the options say, that nothing expires in.
std::vector<std::unique_ptr<Shard>> ScratchShards(const DataSetOptions& options, uint32_t count);

// Reads all of it into the shards. Changes no file. Errors name file, offset, reason, way out and page.
absl::StatusOr<ImportReport> ReadImport(const DataSetOptions& options, const ImportSource& source,
                                        const std::vector<std::unique_ptr<Shard>>& shards);

// Reads one RDB file into the shards, as a primary does: keys past their time at `now` are left out.
absl::StatusOr<ImportReport> ReadRdbFile(const DataSetOptions& options, const std::string& path, UnixMillis now,
                                         const std::vector<std::unique_ptr<Shard>>& shards);

// Makes a data set of it, in place; under the folder's lock. Killed at any point the old files are there, or the new
// data set is, or an interrupted flip that FinishInterrupted ends. The old files are kept aside,
// but the RDB file stays in place beside an implied AOF. The logs continue its replication position.
absl::Status Convert(const DataSetOptions& options, const ImportSource& source);

// Makes a data set, likewise, of the one there is and of the RDB file beside it, each of which holds the newest of some
// shards: `from_dump`, by shard. Both are kept aside.
absl::Status Merge(const DataSetOptions& options, const std::vector<bool>& from_dump);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_IMPORT_H_

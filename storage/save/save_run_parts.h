// The private types of SaveRun, shared by its source files.
#ifndef SKEIN_STORAGE_SAVE_SAVE_RUN_PARTS_H_
#define SKEIN_STORAGE_SAVE_SAVE_RUN_PARTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "storage/save/save_run.h"

namespace skein::storage {

struct SaveRun::Output {
  Output(FileSystem* fs, std::string path, bool incremental_sync, SavePace* pace, const RdbEncoderOptions& options)
      : file(fs, std::move(path), incremental_sync, pace), encoder(options, file.buffer()) {}
  // The bytes written since the last call.
  uint64_t NewBytes() { return file.written() - std::exchange(counted_, file.written()); }
  SaveFile file;
  RdbEncoder encoder;

 private:
  uint64_t counted_ = 0;
};

struct SaveRun::Part {
  uint32_t shard = 0;
  absl::Status status;
  std::shared_ptr<SnapshotBudget> budget;
  std::optional<SnapshotStart> start;
  UnixMillis time = 0;                                // when the snapshot began
  ShardPlace place;                                   // at that time
  UnitParts dependencies;                             // at that time
  bool follows = false;                               // at that time
  bool open = false;                                  // its snapshot will deliver more
  bool cancelled = false;                             // its snapshot has been told to end
  bool done = false;                                  // a rewrite's base is in place
  std::vector<std::unique_ptr<SnapshotChunk>> early;  // chunks received before writing could begin
  // Of a rewrite:
  bool revive = false;
  SaverLogs::NewBase base;
  Lsn first_incr = 0;
  std::unique_ptr<Output> output;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SAVE_SAVE_RUN_PARTS_H_

// An RDB file of keys that the node is about to delete, although they may exist nowhere else. One thread.
#ifndef SKEIN_STORAGE_SAVE_LOST_KEYS_FILE_H_
#define SKEIN_STORAGE_SAVE_LOST_KEYS_FILE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "storage/base/file.h"
#include "storage/rdb/encoder.h"
#include "storage/save/save_file.h"
#include "storage/shard/snapshot.h"

namespace skein::storage {

class LostKeysFile {
 public:
  // Of an unfinished file. One that a crash has left is deleted at startup.
  static constexpr std::string_view kTempPrefix = "temp-lost-keys-";
  // Writing fails when less disk space is left, so that the AOF and nodes.conf keep working.
  static constexpr uint64_t kReservedBytes = uint64_t{64} << 20;

  // The file will be `dir`/lost-keys-`id`.rdb.
  LostKeysFile(FileSystem* fs, std::string dir, const std::string& id);
  // Deletes an unfinished file.
  ~LostKeysFile() { file_.Remove(); }

  // `timed_fields`: hashes with expiring fields may follow. After an error of any call, destroy the object.
  absl::Status Open(bool timed_fields);
  absl::Status Add(const SnapshotChunk& chunk);
  // Gives the file its name, and makes both durable.
  absl::Status Finish();

  const std::string& name() const { return name_; }
  uint64_t keys() const { return keys_; }

 private:
  absl::Status WriteSome();

  FileSystem* const fs_;
  const std::string dir_, name_;
  SavePace pace_ = SavePace::Unlimited();
  SaveFile file_;
  RdbEncoder encoder_;
  uint64_t keys_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SAVE_LOST_KEYS_FILE_H_

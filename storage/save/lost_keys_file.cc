#include "storage/save/lost_keys_file.h"

#include <sys/statvfs.h>

#include <utility>

namespace skein::storage {

LostKeysFile::LostKeysFile(FileSystem* fs, std::string dir, const std::string& id)
    : fs_(fs),
      dir_(std::move(dir)),
      name_("lost-keys-" + id + ".rdb"),
      file_(fs, JoinPath(dir_, std::string(kTempPrefix) + id), /*incremental_sync=*/true, &pace_),
      encoder_({}, file_.buffer()) {}

absl::Status LostKeysFile::Open(bool timed_fields) {
  encoder_.Begin(timed_fields);
  return file_.Open();
}

absl::Status LostKeysFile::Add(const SnapshotChunk& chunk) {
  absl::Status status;
  const auto drain = [&] {
    if (status.ok()) status = WriteSome();
    if (!status.ok()) file_.buffer()->clear();
    return status.ok();
  };
  encoder_.set_drain(drain);
  chunk.ForEach([&](const RdbItem& item) {
    if (drain()) encoder_.Add(item);
  });
  encoder_.set_drain(nullptr);
  keys_ += chunk.keys();
  return status;
}

absl::Status LostKeysFile::WriteSome() {
  const uint64_t before = file_.written();
  if (absl::Status status = file_.WriteSome(); !status.ok() || file_.written() == before) return status;
  struct statvfs disk {};
  // Some file systems report no size.
  if (statvfs(dir_.c_str(), &disk) != 0 || disk.f_blocks == 0 || disk.f_bavail * disk.f_frsize >= kReservedBytes) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(dir_ + " has too little free space");
}

absl::Status LostKeysFile::Finish() {
  encoder_.End();
  if (absl::Status status = file_.Finish(); !status.ok()) return status;
  const std::string path = JoinPath(dir_, name_);
  if (absl::Status status = fs_->Rename(file_.path(), path); !status.ok()) return status;
  absl::Status status = fs_->SyncDir(dir_);
  // The caller keeps the keys, and its next attempt writes another file.
  if (!status.ok()) status.Update(fs_->RemoveFile(path));
  return status;
}

}  // namespace skein::storage

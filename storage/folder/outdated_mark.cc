#include "storage/folder/outdated_mark.h"

namespace skein::storage {

absl::StatusOr<bool> UpdateOutdatedMark(FileSystem* fs, const std::string& dir, const std::vector<ShardRecovery>& logs,
                                        bool was_disabled) {
  const std::string path = JoinPath(dir, "outdated");
  if (was_disabled) {
    std::string reigns;
    for (const ShardRecovery& log : logs) {
      if (!log.history.empty()) reigns += log.history.back().IdHex() + "\n";
    }
    if (absl::Status status = fs->ReplaceFile(path, reigns); !status.ok()) return status;
    return true;
  }
  const absl::StatusOr<std::string> reigns = fs->ReadFile(path, /*limit=*/1 << 20);
  if (absl::IsNotFound(reigns.status())) return false;
  if (!reigns.ok()) return reigns.status();
  for (const ShardRecovery& log : logs) {
    if (!log.history.empty() && reigns->find(log.history.back().IdHex()) != std::string::npos) return true;
  }
  if (absl::Status status = fs->RemoveFile(path); !status.ok()) return status;
  return false;
}

}  // namespace skein::storage

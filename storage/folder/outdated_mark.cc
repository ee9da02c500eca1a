#include "storage/folder/outdated_mark.h"

namespace skein::storage {

constexpr char kOutdatedMarkName[] = "outdated";

absl::Status MarkOutdated(FileSystem* fs, const std::string& dir, const std::vector<LogPosition>& positions) {
  std::string reigns;
  for (const LogPosition& position : positions) {
    if (!position.history.empty()) reigns += position.history.back().IdHex() + "\n";
  }
  return fs->ReplaceFile(JoinPath(dir, kOutdatedMarkName), reigns);
}

std::vector<LogPosition> PositionsOf(const std::vector<ShardRecovery>& logs) {
  std::vector<LogPosition> positions;
  positions.reserve(logs.size());
  for (const ShardRecovery& log : logs) positions.push_back({log.end, log.history});
  return positions;
}

absl::StatusOr<bool> UpdateOutdatedMark(FileSystem* fs, const std::string& dir, const std::vector<ShardRecovery>& logs,
                                        bool was_disabled) {
  const std::string path = JoinPath(dir, kOutdatedMarkName);
  if (was_disabled) {
    if (absl::Status status = MarkOutdated(fs, dir, PositionsOf(logs)); !status.ok()) return status;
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

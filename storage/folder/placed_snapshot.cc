#include "storage/folder/placed_snapshot.h"

#include <sstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"

namespace skein::storage {
namespace {

constexpr char kPlacedSnapshotName[] = "placed-snapshot";
constexpr uint64_t kMaxPlacedSnapshotBytes = 64 << 10;

}  // namespace

absl::Status NotePlacedSnapshot(const DataSetOptions& options, const std::optional<PlacedSnapshot>& placed) {
  FileSystem* const fs = FileSystemOf(options);
  const std::string path = NodeFilePath(options, kPlacedSnapshotName);
  if (!placed.has_value()) {
    if (!fs->Exists(path).value_or(true)) return absl::OkStatus();
    const absl::Status removed = fs->RemoveFile(path);
    return removed.ok() ? fs->SyncDir(options.dir) : removed;
  }
  std::string text = absl::StrCat(placed->sum_of_ends, "\n");
  for (const PlacedSnapshot::Log& log : placed->replaced) absl::StrAppend(&text, log.epoch, " ", log.end, "\n");
  return fs->ReplaceFile(path, text);
}

std::optional<PlacedSnapshot> FindPlacedSnapshot(const DataSetOptions& options) {
  const std::string path = NodeFilePath(options, kPlacedSnapshotName);
  std::istringstream text(FileSystemOf(options)->ReadFile(path, kMaxPlacedSnapshotBytes).value_or(""));
  PlacedSnapshot placed;
  if (!(text >> placed.sum_of_ends)) return std::nullopt;
  for (PlacedSnapshot::Log log; text >> log.epoch >> log.end;) placed.replaced.push_back(log);
  return text.eof() ? std::optional(placed) : std::nullopt;
}

}  // namespace skein::storage

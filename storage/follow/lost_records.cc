#include "storage/follow/lost_records.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/follow/log_cursor.h"

namespace skein::storage {
namespace {

constexpr size_t kLostPiece = size_t{1} << 20;

}  // namespace

absl::StatusOr<LostRecords> SetLostRecordsAside(std::shared_ptr<LogSet> logs, const std::string& dir, uint32_t shard,
                                                Lsn from, Lsn to) {
  FileSystem* const fs = logs->fs();
  LostRecords lost{.shard = shard, .from = from, .to = to, .bytes = to - from, .path = {}};
  const Lsn held = logs->Listed(shard).incrs.front().lsn;
  const Lsn start = std::clamp(held, from, to);
  lost.bytes_gone = start - from;
  const FileHeader header{.shard = shard,
                          .shard_count = logs->shard_count(),
                          .start_lsn = start,
                          .history = logs->HistoryUpTo(shard, start)};
  absl::StatusOr<std::unique_ptr<LogCursor>> cursor = LogCursor::Open(std::move(logs), shard, start);
  if (!cursor.ok()) return cursor.status();
  const absl::StatusOr<LostFile> file = WriteLostFile(fs, dir, header, [&] { return (*cursor)->Next(to, kLostPiece); });
  if (!file.ok()) return file.status();
  if (file->records == 0) return lost;
  lost.records = file->records;
  lost.path = file->path;
  LOG(WARNING) << "shard " << shard << ": " << lost.records << " records (" << lost.bytes << " bytes, LSN " << from
               << " to " << to << ") are not in the log of the new primary; they are kept in " << lost.path
               << " and removed from this node's data; skein-aof dump shows them";
  return lost;
}

}  // namespace skein::storage

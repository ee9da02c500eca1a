#include "node/server/copy_status.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/api/disk_report.h"
#include "storage/log/position.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

// They keep a status well below the size that the bus accepts.
constexpr uint32_t kReignsPerNode = 2048, kReignsPerLog = 64;

void AddReigns(const storage::Log& log, int limit, proto::DataCopy::Log* summary) {
  const std::vector<storage::Reign>& history = log.history();
  storage::Lsn end = log.end();
  for (size_t i = history.size(); i-- > 0 && summary->reign_size() < limit;) {
    const storage::Reign& reign = history[i];
    const storage::Lsn first_write = reign.first_lsn + storage::EncodeReignRecord(reign, 0).size();
    // An idle primary also appends one time record, which has no body.
    const uint64_t bytes = end > first_write + storage::kRecordHeaderSize ? end - first_write : 0;
    end = reign.first_lsn;
    if (bytes == 0 && i != 0) continue;
    uint64_t id = 0;
    for (const uint8_t byte : reign.id) id = id << 8 | byte;
    proto::DataCopy::Reign* const added = summary->add_reign();
    added->set_id(id);
    // Starting from outdated files gives a primary's writes no precedence.
    added->set_epoch(storage::IsRestored(reign) ? 0 : reign.epoch);
    added->set_bytes(bytes);
  }
}

}  // namespace

LogSummaries SummarizeLogs(HomeShards& home, uint32_t shard_count) {
  LogSummaries summaries;
  const auto limit = static_cast<int>(std::min(kReignsPerLog, kReignsPerNode / std::max(shard_count, 1u)));
  home.Inspect([&](const ShardHost& host) {
    proto::DataCopy::Log& summary = summaries[host.index];
    summary.set_incomplete(host.loading());
    if (!host.loading() && host.log() != nullptr) AddReigns(*host.log(), limit, &summary);
  });
  return summaries;
}

void AddDiskErrors(storage::DataSet& data, const DiskStatus& disk, proto::NodeStatus* status) {
  if (disk.log_wait_ms > bus::kLogHangMs) {
    status->set_aof_error(absl::StrCat("a write or fsync has been running for ", disk.log_wait_ms / 1000, " s"));
  }
  if (const storage::DataSet::Stats log = data.stats(); !log.last_write_ok) status->set_aof_error(log.last_error);
  if (const storage::Saver* const saver = data.saver(); saver != nullptr) {
    const storage::SaveStatus save = saver->status();
    if (!save.last_save_ok) status->set_save_error(save.last_error);
    if (!save.last_rewrite_ok) status->set_rewrite_error(save.last_error);
  }
}

}  // namespace skein::node

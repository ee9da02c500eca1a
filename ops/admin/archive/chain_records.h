// The records of a chain up to a time, with whole transactions, in a local temporary file.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_RECORDS_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_RECORDS_H_

#include <cstdint>
#include <vector>

#include "ops/admin/archive/timeline.h"
#include "ops/admin/feed/record_splitter.h"
#include "ops/admin/feed/shard_logs.h"

namespace skein::admin {

class ChainRecords {
 public:
  // DataLoss if anything that is needed is missing or damaged.
  static absl::StatusOr<ChainRecords> Fetch(const StoreOpener& open_archive, const ChainPlan& plan, Output& output);

  // The data records of one storage shard, in order.
  absl::Status Read(uint32_t shard, RecordSplitter::OnRecord on_record);
  // During Read, the storage of the current record if it is large.
  const SpooledBytes& spooled() const { return current_->body; }
  uint64_t bytes(uint32_t shard) const { return cuts_[shard] - chain_->logs[shard].start; }

 private:
  ChainRecords(const Chain* chain, const std::vector<Lsn>& starts) : chain_(chain), logs_(starts) {}
  absl::Status Download(const StoreOpener& open_archive, UnixMillis segment_time, Output& output);
  absl::Status DownloadSegments(const StoreOpener& open_archive, const std::vector<std::string>& segments,
                                Output& output);
  absl::Status Cut(const ChainPlan& plan);

  const Chain* chain_;
  ShardLogs logs_;
  std::vector<Lsn> cuts_;  // by storage shard: the end of the records to restore
  const LogRecord* current_ = nullptr;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_RECORDS_H_

// The records of a chain up to a time, with whole transactions, in a local temporary file.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_RECORDS_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_RECORDS_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "ops/admin/archive/spool.h"
#include "ops/admin/archive/timeline.h"
#include "ops/admin/feed/record_splitter.h"

namespace skein::admin {

class ChainRecords {
 public:
  // DataLoss if anything that is needed is missing or damaged.
  static absl::StatusOr<ChainRecords> Fetch(const StoreOpener& open_archive, const ChainPlan& plan, UnixMillis time,
                                            Output& output);

  // The data records of one storage shard, in order.
  absl::Status Read(uint32_t shard, RecordSplitter::OnRecord on_record);
  // During Read, the storage of the current record if it is large.
  const SpooledBytes& spooled() const { return splitter_.spooled(); }
  uint64_t bytes(uint32_t shard) const { return cuts_[shard] - chain_->logs[shard].start; }

 private:
  ChainRecords(const Chain* chain, BinSpool spool) : chain_(chain), spool_(std::move(spool)) {}
  absl::Status Download(const StoreOpener& open_archive, UnixMillis time, Output& output);
  absl::Status DownloadSegments(const StoreOpener& open_archive, const std::vector<std::string>& segments,
                                Output& output);
  absl::Status Cut(const ChainPlan& plan, UnixMillis time);

  const Chain* chain_;
  BinSpool spool_;         // by storage shard
  std::vector<Lsn> cuts_;  // by storage shard: the end of the records to restore
  RecordSplitter splitter_{0};
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_RECORDS_H_

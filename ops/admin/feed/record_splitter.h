// Takes the log of one storage shard in arbitrary pieces, and gives whole records (storage/FORMAT.md).
#ifndef SKEIN_OPS_ADMIN_FEED_RECORD_SPLITTER_H_
#define SKEIN_OPS_ADMIN_FEED_RECORD_SPLITTER_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "ops/admin/base/spooled_bytes.h"
#include "storage/log/record.h"

namespace skein::admin {

class RecordSplitter {
 public:
  using OnRecord = absl::FunctionRef<absl::Status(const storage::RecordHeader& header, std::string_view body)>;

  // With `skip_single_slot`, records that affect only one slot are skipped without being held in memory.
  explicit RecordSplitter(storage::Lsn start, bool skip_single_slot = false)
      : next_(start), skip_single_slot_(skip_single_slot) {}

  // DataLoss if the bytes are not consecutive records, and Unimplemented for those of a newer release.
  absl::Status Add(std::string_view bytes, OnRecord on_record);
  // During `on_record`, the storage of the body if it is large.
  const SpooledBytes& spooled() const { return partial_; }

 private:
  storage::Lsn next_;
  bool skip_single_slot_;
  std::optional<storage::RecordHeader> header_;
  uint64_t missing_ = storage::kRecordHeaderSize;  // of the header or the body
  SpooledBytes partial_;
  bool has_partial_ = false;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_RECORD_SPLITTER_H_

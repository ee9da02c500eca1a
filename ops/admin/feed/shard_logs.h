// The logs of one shard, from a live feed or an archive, read as whole transactions. Used by one thread.
#ifndef SKEIN_OPS_ADMIN_FEED_SHARD_LOGS_H_
#define SKEIN_OPS_ADMIN_FEED_SHARD_LOGS_H_

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "ops/admin/base/spooled_bytes.h"
#include "ops/admin/feed/log_spool.h"
#include "storage/log/unit.h"

namespace skein::admin {

inline constexpr storage::Lsn kNoLimit = ~storage::Lsn{0};

struct LogRecord {
  uint32_t log = 0;  // the storage shard
  storage::RecordHeader header;
  SpooledBytes body;
  storage::UnitParts unit;
  // "REIGN-ID:EPOCH:FIRST-LSN". With the storage shard and the LSN, it identifies the record on every node.
  std::string_view reign;
};

class ShardLogs {
 public:
  // A gate calls Head, and returns whether the log has a record that may be read now. It may first Skip records.
  using Gate = absl::FunctionRef<absl::StatusOr<bool>(uint32_t log)>;

  ShardLogs() = default;
  explicit ShardLogs(const std::vector<storage::Lsn>& starts);

  uint32_t size() const { return static_cast<uint32_t>(logs_.size()); }
  // DataLoss unless the bytes continue that log.
  absl::Status Append(uint32_t log, storage::Lsn lsn, std::string_view bytes);
  // Makes what has been appended readable. Every log must end with a whole record.
  void Seal();
  // The equivalents of Append and Seal for a READABLE feed, in which records can be missing or shortened
  // (node/change_feed/README.md). Such a log cannot be rewound.
  absl::Status AppendSelected(uint32_t log, std::string_view bytes) { return logs_[log].bytes.Append(bytes); }
  void SealSelected(uint32_t log, storage::Lsn end);
  // Frees the records that have been read. Until they are freed, Rewind can return to them.
  absl::Status Trim();
  void Rewind(uint32_t log, storage::Lsn lsn);

  // Where the next record starts, and where the readable ones end.
  storage::Lsn lsn(uint32_t log) const { return logs_[log].lsn; }
  storage::Lsn end(uint32_t log) const { return logs_[log].sealed; }
  // The reign of the record before lsn(), or "" if that is unknown.
  const std::string& reign(uint32_t log) const { return logs_[log].reign; }
  void set_reign(uint32_t log, std::string_view reign) { logs_[log].reign = reign; }

  // The next data record that starts before `limit`, or null. It is valid until it is skipped.
  absl::StatusOr<const LogRecord*> Head(uint32_t log, storage::Lsn limit = kNoLimit);
  void Skip(uint32_t log);
  // Returns the parts of a transaction that are all at the heads of their logs and pass `gate`, or none if there is no
  // such transaction. The caller skips them. Parts from before the start of a log are left out.
  absl::StatusOr<std::span<const LogRecord* const>> Next(Gate gate);

 private:
  struct Log {
    LogSpool bytes;
    storage::Lsn lsn, sealed;
    std::string reign;
    std::optional<LogRecord> head;
    // These are offsets in `bytes`. They differ from the LSNs only if `selected` is set.
    uint64_t offset = lsn, sealed_offset = sealed;
    bool selected = false;
  };

  absl::StatusOr<LogRecord> Load(uint32_t log);
  // Sets parts_ to the transaction at the head of this log, and returns whether it is complete.
  absl::StatusOr<bool> Gather(uint32_t log, Gate gate);

  std::vector<Log> logs_;
  uint32_t turn_ = 0;  // the log that Next tries first
  std::vector<const LogRecord*> parts_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_SHARD_LOGS_H_

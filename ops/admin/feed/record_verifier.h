// Verifies the checksums of a log that arrives in arbitrary pieces, in constant memory.
#ifndef SKEIN_OPS_ADMIN_FEED_RECORD_VERIFIER_H_
#define SKEIN_OPS_ADMIN_FEED_RECORD_VERIFIER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/base/types.h"

namespace skein::admin {

// The times of a series of data records.
struct RecordTimes {
  storage::UnixMillis latest = 0;
  bool went_back = false;  // The time decreased by more than a command can have waited for its storage shard.
};

// Records that a node sends from memory have no checksums, and are accepted.
class RecordVerifier {
 public:
  // Returns false if a header or a record that ends in `bytes` is damaged. Do not call it again then.
  bool Add(std::string_view bytes);
  // Describes the records that have begun since the last call.
  RecordTimes TakeTimes() { return std::exchange(times_, {}); }

 private:
  bool StartBody();

  std::string header_;
  uint64_t body_left_ = 0;
  std::optional<uint32_t> expected_;  // the body's checksum
  uint32_t checksum_ = 0;
  RecordTimes times_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_RECORD_VERIFIER_H_

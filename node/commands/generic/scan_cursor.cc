#include "node/commands/generic/scan_cursor.h"

#include <algorithm>
#include <functional>

#include "glog/logging.h"
#include "storage/keyspace/database.h"

namespace skein::node {
namespace {

constexpr int kScanRestartBits = 2, kScanFingerprintBits = 19;
constexpr int kScanFingerprintShift = ScanCursor::kPositionBits + kScanRestartBits;
constexpr uint64_t kMaxScanRestarts = (uint64_t{1} << kScanRestartBits) - 1;
constexpr uint64_t kMaxScanFingerprint = (uint64_t{1} << kScanFingerprintBits) - 1;
constexpr int64_t kScanCountOfRestart = 1000;

static_assert(storage::Database::kScanCursorBits <= ScanCursor::kPositionBits);

}  // namespace

ScanCursor::ScanCursor(const Node& node, uint64_t number, bool known_foreign)
    : fingerprint_(1 +
                   (std::hash<std::string_view>()(node.process().run_id) + node.shard_count()) % kMaxScanFingerprint) {
  if (number == 0) return;
  const uint64_t issuer = number >> kScanFingerprintShift;
  if (issuer != 0 && issuer <= kMaxScanFingerprint) restarts_ = number >> kPositionBits & kMaxScanRestarts;
  restarted_ = known_foreign || issuer != fingerprint_;
  if (restarted_) {
    ++restarts_;
  } else {
    position_ = number % (uint64_t{1} << kPositionBits);
  }
}

int64_t ScanCursor::Count(int64_t count) const { return restarted_ ? std::max(count, kScanCountOfRestart) : count; }

std::optional<uint64_t> ScanCursor::Next(uint64_t position) const {
  DCHECK_LT(position, uint64_t{1} << kPositionBits);
  if (position == 0) return 0;
  if (restarts_ > kMaxScanRestarts) return std::nullopt;
  return fingerprint_ << kScanFingerprintShift | restarts_ << kPositionBits | position;
}

}  // namespace skein::node

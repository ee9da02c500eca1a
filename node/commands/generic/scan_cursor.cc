#include "node/commands/generic/scan_cursor.h"

#include <algorithm>
#include <functional>

#include "glog/logging.h"
#include "storage/keyspace/database.h"

namespace skein::node {
namespace {

constexpr int kScanRestartBits = 2, kScanFingerprintBits = 19, kScanFingerprintShift = 14;
constexpr int kScanRestartShift = ScanCursor::kPositionBits + kScanFingerprintBits;
constexpr uint64_t kScanLowBits = (uint64_t{1} << kScanFingerprintShift) - 1;
constexpr uint64_t kMaxScanRestarts = (uint64_t{1} << kScanRestartBits) - 1;
constexpr uint64_t kMaxScanFingerprint = (uint64_t{1} << kScanFingerprintBits) - 1;
constexpr int64_t kScanCountOfRestart[] = {1000, 32'000, 1'000'000, 1'000'000};

static_assert(storage::Database::kScanCursorBits <= ScanCursor::kPositionBits);

}  // namespace

ScanCursor::ScanCursor(const Node& node, uint64_t number, bool known_foreign)
    : fingerprint_(1 +
                   (std::hash<std::string_view>()(node.process().run_id) + node.shard_count()) % kMaxScanFingerprint) {
  if (number == 0) return;
  const uint64_t restarts = number >> kScanRestartShift;
  if (restarts <= kMaxScanRestarts) restarts_ = restarts;
  restarted_ = known_foreign || restarts > kMaxScanRestarts ||
               (number >> kScanFingerprintShift & kMaxScanFingerprint) != fingerprint_;
  if (restarted_) {
    ++restarts_;
  } else {
    const uint64_t high = number % (uint64_t{1} << kScanRestartShift) >> kScanFingerprintBits;
    position_ = (high & ~kScanLowBits) | (number & kScanLowBits);
  }
}

int64_t ScanCursor::Count(int64_t count) const {
  return restarted_ ? std::max(count, kScanCountOfRestart[restarts_ - 1]) : count;
}

std::optional<uint64_t> ScanCursor::Next(uint64_t position) const {
  DCHECK_LT(position, uint64_t{1} << kPositionBits);
  if (position == 0) return 0;
  if (restarts_ > kMaxScanRestarts) return std::nullopt;
  return restarts_ << kScanRestartShift | (position & ~kScanLowBits) << kScanFingerprintBits |
         fingerprint_ << kScanFingerprintShift | (position & kScanLowBits);
}

}  // namespace skein::node

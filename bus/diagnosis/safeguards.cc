#include "bus/diagnosis/safeguards.h"

#include <algorithm>

namespace skein::bus {
namespace {

constexpr int64_t kCustomaryBackupAge = int64_t{26} * 3600, kCustomaryArchiveLag = 60;

// Combines what the nodes know about either backups or the archive. All values are seconds.
class FreshnessSurvey {
 public:
  explicit FreshnessSurvey(int64_t now) : now_(now), known_since_(now) {}

  void Add(int64_t last, int64_t known_since, int64_t limit) {
    last_ = std::max(last_, last);
    known_since_ = std::min(known_since_, known_since);
    if (limit > 0 && (limit_ == 0 || limit < limit_)) limit_ = limit;
  }

  bool has_report() const { return last_ != 0; }

  Freshness Result(int64_t customary_limit) const {
    if (last_ == 0) return {std::nullopt, limit_, limit_ != 0 && now_ - known_since_ > limit_};
    const int64_t age = std::max<int64_t>(0, now_ - last_);
    return {age, limit_, age > (limit_ != 0 ? limit_ : customary_limit)};
  }

 private:
  const int64_t now_;
  int64_t known_since_, last_ = 0, limit_ = 0;
};

}  // namespace

BackupState BackupStateOf(std::span<const proto::NodeStatus* const> statuses, int64_t unix_ms) {
  const int64_t now = unix_ms / 1000;
  FreshnessSurvey backup(now), archive(now);
  bool has_keys = false;
  int64_t consumed = 0;  // how far an archive had come according to the known consumers, which outlast a restart
  for (const proto::NodeStatus* status : statuses) {
    if (status == nullptr) continue;
    const proto::NodeStatus::Backups& own = status->backups();
    const int64_t started = now - static_cast<int64_t>(status->uptime_ms() / 1000);
    backup.Add(own.last_backup_time(), started, own.max_age());
    archive.Add(own.last_archived_time(), started, own.max_lag());
    has_keys |= status->keys() != 0;
    for (const proto::NodeStatus::Consumer& consumer : status->consumer()) {
      if (consumer.kind() == "archive" && !consumer.running())
        consumed = std::max(consumed, now - static_cast<int64_t>(consumer.lag_ms() / 1000));
    }
  }
  if (!archive.has_report()) archive.Add(consumed, now, /*limit=*/0);
  BackupState state{backup.Result(kCustomaryBackupAge), archive.Result(kCustomaryArchiveLag)};
  state.backup.overdue &= has_keys;
  return state;
}

bool IsLowOnDisk(const proto::NodeStatus& status) {
  // A small share of a large disk is enough if it holds several more copies of the data.
  constexpr uint64_t kLowPercent = 15, kAmpleBytes = uint64_t{1} << 30, kAmpleCopies = 4;
  const uint64_t free_bytes = status.disk().free_bytes();
  return free_bytes < status.disk().total_bytes() / 100 * kLowPercent &&
         free_bytes < kAmpleBytes + kAmpleCopies * status.data();
}

}  // namespace skein::bus

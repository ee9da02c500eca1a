#include "node/replication/send/commit_wait.h"

#include <algorithm>
#include <chrono>

#include "storage/base/backoff.h"

namespace skein::node {

void CommitWait::Report(size_t log, storage::Lsn committed) {
  if (committed_[log].load() == committed) return;
  const storage::MutexLock lock(&mutex_);
  committed_[log].store(committed);
  changed_.Signal();
}

bool CommitWait::Reached(std::span<const storage::Lsn> goals) const {
  return std::equal(goals.begin(), goals.end(), committed_.begin(), std::less_equal<>());
}

void CommitWait::Cancel() {
  const storage::MutexLock lock(&mutex_);
  cancelled_ = true;
  changed_.Signal();
}

absl::Status CommitWait::Await(std::span<const storage::Lsn> goals, absl::FunctionRef<absl::Status()> keep_waiting) {
  using std::chrono::milliseconds;
  constexpr storage::Backoff<milliseconds> kPauses{milliseconds(1), milliseconds(32)};
  for (milliseconds pause = kPauses.first; !Reached(goals); pause = kPauses.Next(pause)) {
    {
      const storage::MutexLock lock(&mutex_);
      if (!cancelled_ && !Reached(goals)) changed_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + pause);
      if (cancelled_) return absl::CancelledError("cancelled");
    }
    if (absl::Status status = keep_waiting(); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace skein::node

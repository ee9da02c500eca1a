#include "node/replication/receive/file_keeper.h"

#include <string>

#include "glog/logging.h"
#include "storage/folder/before_sync.h"

namespace skein::node {

void FileKeeper::Request() {
  State idle = State::kIdle;
  state_.compare_exchange_strong(idle, State::kRequested);
}

void FileKeeper::KeepIfRequested(const storage::DataSetOptions& options) {
  const storage::MutexLock lock(&keeping_);
  State requested = State::kRequested;
  if (!state_.compare_exchange_strong(requested, State::kKept)) return;
  constexpr char kEvent[] = "a full synchronization replaces keys that the primary may not have; ";
  const absl::StatusOr<std::string> kept = storage::KeepFilesBeforeSync(options);
  if (!kept.ok()) {
    LOG(ERROR) << kEvent << "the previous files cannot be kept: " << kept.status().message();
  } else if (kept->empty()) {
    LOG(WARNING) << kEvent << "they were in memory only, so there are no files to keep";
  } else {
    LOG(WARNING) << kEvent << "the previous files are kept in " << *kept << ", which you can delete";
  }
}

}  // namespace skein::node

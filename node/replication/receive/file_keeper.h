// Keeps the node's data files once before they are replaced by unrelated data, however many storage shards and
// attempts the synchronization takes.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FILE_KEEPER_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FILE_KEEPER_H_

#include <atomic>
#include <cstdint>

#include "storage/base/mutex.h"
#include "storage/folder/options.h"

namespace skein::node {

class FileKeeper {
 public:
  // Any thread. Unrelated data is about to replace this node's.
  void Request();
  // Before any file is replaced, on a thread that may wait for the disk. Keeps the files if that was requested, and
  // logs the outcome. A failure does not prevent the synchronization.
  void KeepIfRequested(const storage::DataSetOptions& options);
  // Any thread. The synchronization is over; the next request keeps files again.
  void Reset() { state_.store(State::kIdle); }

 private:
  enum class State : uint8_t { kIdle, kRequested, kKept };

  std::atomic<State> state_{State::kIdle};
  storage::Mutex keeping_;  // other storage shards wait here; never taken by a loop
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FILE_KEEPER_H_

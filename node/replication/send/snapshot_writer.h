// Sends the frames of a snapshot to a replica, at the replica's pace. The thread of a FlowStreamer.
//
// A snapshot that is not read holds up the shard's writes and its other snapshots. So while the socket is full and the
// snapshot must go on, frames wait in a SpillFile.
#ifndef SKEIN_NODE_REPLICATION_SEND_SNAPSHOT_WRITER_H_
#define SKEIN_NODE_REPLICATION_SEND_SNAPSHOT_WRITER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/replication/send/spill_file.h"
#include "node/replication/wire/flow_channel.h"

namespace skein::node {

class SnapshotWriter {
 public:
  struct Env {
    FlowChannel* channel;
    int64_t timeout_ms;
    const std::atomic<bool>* cancelled;
    std::string dir;   // of the file
    std::string name;  // starts the log messages
    // Called every few milliseconds while the socket is full.
    std::function<void()> waiting;
    // Whether writes are about to wait for the snapshot.
    std::function<bool()> pressed;
    // Whether to fail, instead of making writes wait, if the file cannot be written.
    bool expendable = false;
  };
  explicit SnapshotWriter(Env env) : env_(std::move(env)), file_(env_.dir) {}

  absl::Status Write(std::string_view frame);
  // Waits until the socket has taken everything.
  absl::Status Flush() { return Send(/*all=*/true); }

 private:
  absl::Status Send(bool all);
  // Returns false if the file cannot be written.
  bool Spill(std::string_view frame);

  const Env env_;
  std::vector<char> buffer_;
  std::string_view unsent_;  // the rest of buffer_, sent before the file; not empty while the file has data
  SpillFile file_;
  uint64_t read_ = 0, written_ = 0;  // offsets in the file
  bool refused_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_SNAPSHOT_WRITER_H_

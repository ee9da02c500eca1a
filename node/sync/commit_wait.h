// Lets the thread of a SYNC client wait until the changes that it has seen are committed.
#ifndef SKEIN_NODE_SYNC_COMMIT_WAIT_H_
#define SKEIN_NODE_SYNC_COMMIT_WAIT_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace skein::node {

class ReplicationHost;

class CommitWait {
 public:
  // Create it before the snapshot begins.
  explicit CommitWait(ReplicationHost* node) : node_(node), replacements_(Replacements()) {}

  // Waits for every change that was made before the call. Fails if the node has discarded any change since this object
  // was created, or with an error of `keep_waiting`, which is called several times a second. Not on a loop's thread.
  absl::Status Await(absl::FunctionRef<absl::Status()> keep_waiting) const;

 private:
  uint64_t Replacements() const;

  ReplicationHost* const node_;
  const uint64_t replacements_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SYNC_COMMIT_WAIT_H_

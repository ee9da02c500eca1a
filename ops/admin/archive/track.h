// Archives the change feed of one primary into one chain, on a thread of its own, until the connection ends.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_TRACK_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_TRACK_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "ops/admin/archive/chain_writer.h"
#include "ops/admin/archive/segment_pace.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::admin {

class Track {
 public:
  // A chain without logs begins with a snapshot. `pace` outlives this object.
  Track(Address primary, Access access, std::unique_ptr<Store> archive, Fence fence, SegmentPace* pace, Chain chain);
  // Stops, and waits for the thread.
  ~Track();
  Track(const Track&) = delete;
  Track& operator=(const Track&) = delete;

  const Address& primary() const { return primary_; }
  const std::string& chain_name() const { return chain_name_; }
  // Asks the thread to end. It first spends up to a second reading what the primary has acknowledged so far.
  void Stop() { stopping_ = true; }

  // Whether the primary has accepted the request.
  bool connected() const { return connected_; }
  // The chain, if it has grown since the last call.
  std::optional<Chain> TakeProgress();
  // The thread's result, once it has ended. Errors come from ChangeFeed, the store, or starting the thread.
  std::optional<absl::Status> outcome() const;

 private:
  absl::Status Run(Chain chain);
  absl::Status Follow(ChangeFeed& feed, ChainWriter& writer, absl::Status* feed_error);
  absl::Status Commit(ChainWriter& writer);

  const Address primary_;
  const Access access_;
  const std::unique_ptr<Store> archive_;
  const Fence fence_;
  SegmentPace* const pace_;
  const std::string chain_name_;
  std::atomic<bool> stopping_ = false, connected_ = false;
  mutable storage::Mutex mutex_;
  std::optional<Chain> progress_ ABSL_GUARDED_BY(mutex_);
  std::optional<absl::Status> outcome_ ABSL_GUARDED_BY(mutex_);
  storage::Thread thread_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_TRACK_H_

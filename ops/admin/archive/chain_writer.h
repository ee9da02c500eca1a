// Turns the messages of a change feed into the segments of a chain. Used by one thread.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_WRITER_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_WRITER_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ops/admin/archive/chain.h"
#include "ops/admin/archive/fence.h"
#include "ops/admin/archive/segment_log.h"
#include "ops/admin/feed/record_splitter.h"

namespace skein::admin {

class ChainWriter {
 public:
  // Continues the chain, or begins it if it has no logs. `archive` outlives this object.
  ChainWriter(Store* archive, Chain chain, const ChangeFeed& feed);

  absl::Status Add(const FeedMessage& message);
  void NoteWhole(UnixMillis after, const DatabaseSet& now) { chain_.NoteWhole(after, now); }
  // Whether a checkpoint has arrived since the last commit.
  bool has_progress() const { return has_progress_; }
  // Whether no record has arrived since the last checkpoint.
  bool at_checkpoint() const { return !log_ || log_->at_checkpoint(); }
  // Completes a segment that ends at the last checkpoint. Unless at_checkpoint() is true, Add must not be called again.
  // Returns AlreadyExists if the previous follower has completed the same segment in the meantime. This writer is then
  // finished, and chain() returns the chain as that follower left it.
  absl::Status Commit(const Fence& fence);
  // Removes the files of an uncommitted snapshot, as far as possible. Call this instead of Commit.
  void Abandon();

  // The state of the chain at the last checkpoint.
  const Chain& chain() const { return chain_; }

 private:
  absl::Status OpenSegment();
  absl::Status Publish(const Fence& fence);
  absl::Status AdoptLateSegment();
  absl::Status SyncArchive();
  absl::Status AddSnapshot(const FeedMessage& message);
  absl::Status AddRecords(const FeedMessage& message);
  absl::Status AddCheckpoint(const FeedMessage& message);

  Store* const archive_;
  const std::unique_ptr<Store> folder_;
  Chain chain_;
  const std::string log_name_ = "part-" + RandomToken() + ".log";
  std::vector<RecordSplitter> splitters_;
  uint32_t snapshots_missing_ = 0;

  // The slot changes and flushes that have arrived since the last checkpoint.
  std::vector<FeedMessage> slot_changes_;
  std::vector<Flush> flushes_;

  // The open segment.
  std::string segment_name_;
  std::unique_ptr<Store> segment_;
  std::vector<std::string> files_;
  std::unique_ptr<FileWriter> snapshot_;
  std::optional<SegmentLogWriter> log_;
  bool has_progress_ = false;

  bool has_committed_ = false;
  std::unique_ptr<Store> empty_segment_;  // the previous segment, if it has only a manifest
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_WRITER_H_

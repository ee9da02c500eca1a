// Removes from one storage shard's log what a FeedView does not show (README.md). Pure.
#ifndef SKEIN_NODE_CHANGE_FEED_RECORD_FILTER_H_
#define SKEIN_NODE_CHANGE_FEED_RECORD_FILTER_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "node/change_feed/feed_view.h"
#include "storage/log/record.h"

namespace skein::node {

// The filter buffers one copy of a record that has not arrived completely.
class RecordFilter {
 public:
  using Sink = absl::FunctionRef<absl::Status(std::string_view bytes)>;

  // Takes the next bytes of the log, and passes what remains of each complete record to `sink`, in several pieces.
  // The message of an error is the reply to the client.
  absl::Status Add(const FeedView& view, std::string_view bytes, Sink sink);

 private:
  absl::Status ReadHeader(std::string_view bytes);

  std::optional<storage::RecordHeader> header_;
  bool has_checksums_ = false;
  std::string partial_;  // the start of the header, or of the body if the header is complete
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_RECORD_FILTER_H_

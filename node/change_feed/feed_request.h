// The arguments of CHANGEFEED (README.md). Pure.
#ifndef SKEIN_NODE_CHANGE_FEED_FEED_REQUEST_H_
#define SKEIN_NODE_CHANGE_FEED_FEED_REQUEST_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/log/record.h"

namespace skein::node {

// A record boundary, with the reign (replication ID and epoch) of the preceding record.
struct FeedPosition {
  storage::Reign reign;
  storage::Lsn lsn = 0;

  std::string Text() const;
};

struct FeedRequest {
  int version = 1;
  bool snapshot = false;
  std::vector<FeedPosition> from;  // by storage shard; empty: the present ends of the logs

  // `argv` has at least three arguments. The message of an error is the reply.
  static absl::StatusOr<FeedRequest> Parse(std::span<const std::string_view> argv);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_FEED_REQUEST_H_

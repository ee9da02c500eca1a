// A position that CHANGEFEED accepts is written back as one that it accepts.
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include "node/change_feed/feed_request.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using skein::node::FeedRequest;
  std::string_view argv[] = {"CHANGEFEED", "1", "FROM", {reinterpret_cast<const char*>(data), size}};
  const absl::StatusOr<FeedRequest> request = FeedRequest::Parse(argv);
  if (!request.ok()) return 0;
  const std::string text = request->from[0].Text();
  argv[3] = text;
  if (!FeedRequest::Parse(argv).ok()) std::abort();
  return 0;
}

// libFuzzer target for what a link receives: frames, identities, and replies that are scanned and merged.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "node/forward/link_frame.h"
#include "node/forward/reply_plan.h"
#include "node/forward/reply_scanner.h"

namespace skein::node {
namespace {

void FuzzReplies(std::string_view bytes, uint64_t choice) {
  // Where the input is cut makes no difference.
  ReplyScanner scanner;
  size_t size = 0;
  while (size < bytes.size() && (size == 0 || !scanner.complete())) size += scanner.Scan(bytes.substr(size, 1));
  std::string_view replies[] = {TakeReply(&bytes), TakeReply(&bytes)};
  if (replies[0].size() != size) std::abort();
  if (replies[1].empty()) return;
  ReplyPlan plan{.transaction = (choice & 1) != 0, .write = (choice & 2) != 0, .commands = {}};
  plan.commands.push_back({static_cast<Merge>((choice >> 2) % 7), {0, 1}, {1, 0, 1}});
  Buffer out;
  ReplyWriter writer(&out, 2);
  MergeReplies(plan, replies, &writer);
}

}  // namespace
}  // namespace skein::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace skein::node;  // NOLINT(google-build-using-namespace)
  std::string_view input(reinterpret_cast<const char*>(data), size);
  for (LinkFrame frame{}; TakeLinkFrame(&input, kMaxLinkPayload, &frame) == LinkParse::kFrame;) {
    FuzzReplies(frame.payload, frame.channel);
    const std::optional<ChannelIdentity> identity = ParseIdentity(frame.payload);
    if (!identity.has_value()) continue;
    Buffer encoded;
    AppendIdentity(*identity, &encoded);
    if (!frame.payload.starts_with(encoded.view())) std::abort();
  }
  return 0;
}

// Feeds both streams of a node a series of frames, each preceded by its kind and length. What arrives is published
// again, so that it also passes the filter, the backlog and the framer.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "bus/link/links_harness.h"
#include "bus/pubsub/inbound_stream.h"
#include "bus/pubsub/outbound_stream.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {

// No link is ever opened, so whatever is sent is discarded.
class NoLinks : public LinkHandler {
  void OnMessage(LinkId, MessagePtr, const std::string&) override {}
  void OnLinkUp(LinkId) override {}
  void OnLinkDown(LinkId, const char*) override {}
};

MessagePtr FrameOf(uint8_t kind, std::string_view bytes) {
  auto frame = std::make_shared<proto::BusMessage>();
  google::protobuf::Message* const body = frame->GetReflection()->MutableMessage(
      frame.get(), proto::BusMessage::descriptor()->FindFieldByNumber(proto::BusMessage::kPublishbatch + kind % 3));
  return body->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ? frame : nullptr;
}

void Run(std::string_view input, RelayParts* parts) {
  InboundStream in(parts);
  OutboundStream out(parts, 1);
  out.OnLinkUp(0);
  for (int64_t now_ms = 1; input.size() >= 2; now_ms += 100) {
    const std::string_view bytes = input.substr(2, static_cast<uint8_t>(input[1]));
    const MessagePtr frame = FrameOf(static_cast<uint8_t>(input[0]), bytes);
    input.remove_prefix(2 + bytes.size());
    if (frame == nullptr) continue;
    if (!frame->has_publishreply()) {
      if (!in.OnFrame(frame, now_ms)) in.SetLink(in.link() + 2);
    } else if (!out.OnReply(frame->publishreply(), now_ms)) {
      out.OnLinkDown(now_ms);
      out.OnLinkUp(now_ms);
    }
    int64_t budget = 1 << 20;
    while (const std::optional<Parcel> parcel = parts->exchange->TakeArrival()) out.Offer(*parcel, now_ms, &budget);
    out.Pump(now_ms, &budget);
    out.Tick(now_ms);
    in.Update(now_ms);
    CHECK_LE(parts->partial_bytes, parts->options.partial_limit);
  }
}

}  // namespace
}  // namespace skein::bus

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace bus = skein::bus;
  bus::Loop loop;
  bus::NoLinks handler;
  bus::Links links(loop.get(), {}, &handler);
  bus::Exchange exchange;
  exchange.subscribed().CountPattern(1);
  bus::SocketStreamLinks stream_links(&links);
  bus::RelayParts parts{&stream_links, &exchange, {.peer_limit = 1000, .partial_limit = 1000}};
  bus::Run({reinterpret_cast<const char*>(data), size}, &parts);
  CHECK_EQ(parts.partial_bytes, 0u);
  links.Stop();
  loop.Turn();
  return 0;
}

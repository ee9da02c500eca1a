// Feeds one node a series of messages, each preceded by its length, and checks what it has saved and applied.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "bus/catalog/host_testing.h"
#include "bus/catalog/protocol.h"
#include "glog/logging.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace catalog = skein::bus::catalog;
  int64_t now = 0;
  catalog::MemoryHost host;
  host.clock = [&] { return now; };
  host.send = [](const std::string&, const std::string&) {};
  catalog::Protocol protocol({}, catalog::TopologyOf({"a", "b", "c"}), 1, &host);
  int unanswered = 0;
  for (std::string_view input(reinterpret_cast<const char*>(data), size); input.size() >= 2;) {
    const auto flags = static_cast<uint8_t>(input[0]);
    const std::string_view bytes = input.substr(2, static_cast<uint8_t>(input[1]));
    input.remove_prefix(2 + bytes.size());
    // Mostly with a status that passes the first checks, which the input may override.
    skein::proto::CatalogMessage valid;
    valid.mutable_status()->set_cluster("cluster");
    valid.mutable_status()->set_token(1);
    valid.mutable_status()->set_durable(true);
    const std::string message = ((flags & 1) != 0 ? "" : valid.SerializeAsString()) + std::string(bytes);
    catalog::Protocol::Decline(message);
    protocol.Receive((flags & 2) != 0 ? "b" : "c", message);
    if ((flags & 4) != 0) {
      ++unanswered;
      const auto change = [](const catalog::Entries&, bool) { return catalog::Changes{{"k", catalog::ValueOf("v")}}; };
      protocol.Submit({1, change, [&](const absl::Status&) { --unanswered; }});
    }
    now += int64_t{flags >> 3} * 50;
    protocol.Tick();
  }
  protocol.Stop("the end");
  CHECK_EQ(unanswered, 0);
  const catalog::Saved loaded = host.Load();
  CHECK(loaded.promised == protocol.saved().promised && loaded.state.version == protocol.saved().state.version);
  CHECK_EQ(loaded.state.bytes, protocol.saved().state.bytes);
  return 0;
}

// Any bytes as a peer's message and as the file: the entries stay bounded, and survive being saved.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "bus/timeline/file.h"
#include "bus/timeline/query.h"
#include "bus/timeline/timeline.h"
#include "bus/timeline/timeline_testing.h"
#include "glog/logging.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace skein::bus::timeline;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  const auto topology = std::make_shared<const skein::bus::Topology>(TestTopology(3, 0));
  const Send drop = [](const auto&, const std::string& message) { CHECK_LE(message.size(), size_t{64} << 10); };
  Timeline timeline(topology, drop, 1, {0, 0}), restarted(topology, drop, 2, {0, 0});
  if (const auto file = DecodeFile(bytes); file.ok()) timeline.OnLoaded(*file);
  for (const int peer : {1, 2}) timeline.OnMessage(TestId(peer), bytes, {100, 100});
  timeline.Tick({5000, 5000});
  const Entries entries = timeline.entries().List();
  CHECK_LE(Highlights(entries).size(), entries.size());
  restarted.OnLoaded(DecodeFile(EncodeFile(timeline.cluster_id(), entries)).value());
  CHECK_EQ(restarted.entries().digest(), timeline.entries().digest());
  return 0;
}

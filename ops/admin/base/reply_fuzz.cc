// What a server sends: replies parse alike however they are split, and any text may be given as CLUSTER NODES.
#include <cstdint>
#include <cstdlib>

#include "ops/admin/base/cluster_map.h"
#include "ops/admin/base/reply_testing.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using skein::admin::ClusterMap;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  skein::admin::StringReplyReader whole(input, size), split(input, 3);
  while (true) {
    const auto first = whole.Receive(), second = split.Receive();
    if (first.status() != second.status()) std::abort();
    if (!first.ok()) break;
    if (first->text != second->text || whole.consumed() != split.consumed()) std::abort();
  }
  if (const auto map = ClusterMap::Parse(input, {"host", 1}); map.ok()) skein::admin::RangesText(map->Assigned());
  return 0;
}

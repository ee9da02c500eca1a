// libFuzzer target for the messages between the entry of a query and the owners.
#include <cstdint>
#include <string_view>

#include "glog/logging.h"
#include "node/search/shard_request.h"
#include "storage/search/aggregate/content.h"

namespace skein::node {

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto request = ShardRequest::Decode(bytes)) {
    CHECK(ShardRequest::Decode(request->Encode()) == request);
    for (const auto& [first, end] : request->slots)
      CHECK(end <= storage::kSlots && ContainsSlot(request->slots, first));
  }
  if (const auto reply = ShardReply::Decode(bytes)) CHECK(ShardReply::Decode(reply->Encode()) == reply);
  storage::search::aggregate::ContentRequest::Decode(bytes, storage::search::KeyType::kJson).IgnoreError();
  return 0;
}

}  // namespace skein::node

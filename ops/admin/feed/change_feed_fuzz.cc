// What a primary sends on a change feed: messages, with words separated by spaces here, and the records in them.
#include <cstddef>
#include <cstdint>

#include "ops/admin/feed/change_feed.h"
#include "ops/admin/feed/cluster_reader.h"
#include "ops/admin/feed/record_splitter.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace admin = skein::admin;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  admin::Reply reply;
  for (const std::string_view word : admin::Split(text, " ")) reply.elements.emplace_back().text = word;
  for (const uint32_t shards : {0, 2}) admin::FeedMessage::Parse(reply, shards);
  admin::ClusterReader::FromCursor(text).IgnoreError();
  admin::SlotChangeIn(0, {}, "*2\r\n$9\r\nSELECT:slots/" + std::string(text)).IgnoreError();
  const auto ignore = [](const skein::storage::RecordHeader&, std::string_view) { return absl::OkStatus(); };
  admin::RecordSplitter splitter(0, /*skip_single_slot=*/size % 2 == 0);
  if (splitter.Add(text.substr(0, size / 2), ignore).ok()) splitter.Add(text.substr(size / 2), ignore).IgnoreError();
  if (admin::RecordVerifier verifier; verifier.Add(text.substr(0, size / 2))) verifier.Add(text.substr(size / 2));
  return 0;
}

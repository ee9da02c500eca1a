// CLUSTER TIMELINE [SINCE unix-time-milliseconds] [COUNT count] [KIND kind ...] [NODE node ...]
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "bus/runtime/bus.h"
#include "bus/timeline/query.h"
#include "bus/timeline/service.h"
#include "fmt/format.h"
#include "node/api/node.h"
#include "node/commands/cluster/cluster.h"
#include "node/commands/parse.h"

namespace skein::node {
namespace {

constexpr size_t kDefaultTimelineCount = 100;

void WriteTimelineEntry(const bus::timeline::Entry& entry, ReplyWriter& reply) {
  reply.Map(9);
  reply.Bulk("id");
  reply.Bulk(fmt::format("{:016x}", entry.id()));
  reply.Bulk("time");
  reply.Integer(entry.unix_ms());
  reply.Bulk("kind");
  reply.Bulk(entry.kind());
  reply.Bulk("severity");
  reply.Bulk(bus::timeline::SeverityOf(entry));
  reply.Bulk("node");
  reply.Bulk(entry.node().id());
  reply.Bulk("node-name");
  reply.Bulk(entry.node().name());
  reply.Bulk("duration-ms");
  entry.has_duration_ms() ? reply.Integer(entry.duration_ms()) : reply.Null();
  reply.Bulk("times");
  reply.Integer(entry.times());
  reply.Bulk("text");
  reply.Bulk(entry.text());
}

}  // namespace

void ClusterTimeline(Call& call) {
  if (call.argv.size() % 2 != 0) return call.reply->SyntaxError();
  bus::timeline::Query query{.count = kDefaultTimelineCount};
  for (size_t i = 2; i < call.argv.size(); i += 2) {
    const std::string_view option = call.argv[i], value = call.argv[i + 1];
    if (IsWord(option, "COUNT")) {
      int64_t count = 0;
      if (!ParseInt64(value, &count) || count < 1) return call.reply->Error("ERR count should be greater than 0");
      query.count = static_cast<size_t>(count);
    } else if (IsWord(option, "SINCE")) {
      if (!ParseInt64(value, &query.since_ms) || query.since_ms < 0) {
        return call.reply->Error("ERR SINCE takes a Unix time in milliseconds");
      }
    } else if (IsWord(option, "KIND")) {
      query.kinds.push_back(absl::AsciiStrToLower(std::string(value)));
    } else if (IsWord(option, "NODE")) {
      query.nodes.emplace_back(value);
    } else {
      return call.reply->SyntaxError();
    }
  }
  const absl::StatusOr<bus::timeline::Entries> entries =
      bus::timeline::Select(*call.node->bus()->timeline()->entries(), *call.node->topology(), query);
  if (!entries.ok()) return call.reply->Error("ERR " + std::string(entries.status().message()));
  call.reply->Array(entries->size());
  for (const bus::timeline::EntryPtr& entry : *entries) WriteTimelineEntry(*entry, *call.reply);
}

}  // namespace skein::node

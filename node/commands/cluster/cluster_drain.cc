// CLUSTER DRAIN. The bus keeps the marks, and node/balance acts on them.
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/cluster/cluster.h"
#include "node/commands/cluster/cluster_change.h"
#include "node/commands/parse.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

void SetDrainMark(Call& call, bus::MarkCommand mark) {
  auto owed = std::make_shared<DeferredReply>(call.loop->Defer(call));
  call.node->bus()->Submit(mark, [owed](bus::OperatorReply answer) {
    owed->Complete([answer = std::move(answer)](ReplyWriter& reply) {
      answer.kind == bus::OperatorReply::Kind::kError ? reply.Error(answer.text) : reply.Ok();
    });
  });
}

}  // namespace

void ClusterDrain(Call& call) {
  if (call.argv.size() > 3) return call.reply->SyntaxError();
  const std::string_view what = call.argv.size() == 3 ? call.argv[2] : "SLOTS";
  if (IsWord(what, "SLOTS") && Unsharded(*call.config)) return call.reply->Error(kOneShardOnly);
  if (IsWord(what, "SLOTS")) return SetDrainMark(call, bus::MarkCommand::kDrainSlots);
  if (IsWord(what, "NODE")) return SetDrainMark(call, bus::MarkCommand::kDrainNode);
  if (IsWord(what, "CANCEL")) return SetDrainMark(call, bus::MarkCommand::kCancelDrain);
  if (!IsWord(what, "STATUS")) return call.reply->Error("ERR CLUSTER DRAIN takes SLOTS, NODE, CANCEL or STATUS");
  call.loop->GatherLoops(
      call,
      [node = call.node](Loop& loop) { return loop.index() == 0 ? node->balance().DrainStatus() : std::string(); },
      [](ReplyWriter& reply, const std::vector<std::string>& parts) { reply.Verbatim("txt", parts.front()); });
}

}  // namespace skein::node

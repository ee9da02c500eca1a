// The commands of proxy-port that span nodes, by themselves or as part of a pipeline.
#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "node/acl/access_control.h"
#include "node/forward/peers.h"
#include "node/forward/proxy_client.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

// A prepared part locks only the keys that it names.
bool ReadsKeysByPattern(const CommandSpec& spec, Args argv) {
  const auto begins_pattern = [](std::string_view word) { return IsWord(word, "by") || IsWord(word, "get"); };
  const auto is_pattern = [&](std::string_view option, std::string_view value) {
    return begins_pattern(option) && value.find('*') != std::string_view::npos;
  };
  return (IsCommand(spec, "sort") || IsCommand(spec, "sort_ro")) &&
         std::ranges::adjacent_find(argv, is_pattern) != argv.end();
}

}  // namespace

std::string ProxyClient::CheckSplit(const Command& c) const {
  if (c.policy.route != Route::kSplit) return kProxyCrossSlot;
  const std::optional<SplitShape> shape = ShapeOf(c.spec, c.argv);
  if (!shape.has_value()) return fmt::format("ERR wrong number of arguments for '{}' command", c.spec.name);
  return IsConditional(c.spec, c.argv, *shape) && !context_->peers->all_run_parts() ? kProxyCrossSlot : "";
}

ListedCommand ProxyClient::Listed(const Command& c) const {
  ListedCommand listed{.spec = &c.spec, .write = c.writes()};
  if (c.p.kind == Prepared::Kind::kCrossSlot || c.policy.route == Route::kAllShards) listed.merge = c.policy.merge;
  if (c.p.kind == Prepared::Kind::kCrossSlot) {
    listed.split = true;
    listed.conditional = IsConditional(c.spec, c.argv, *ShapeOf(c.spec, c.argv));
    return listed;
  }
  Inspection inspection = Inspect(c);
  listed.slot = SlotOf(c);
  listed.publishes = inspection.publishes;
  listed.stays = c.p.info->script || c.policy.route == Route::kShardChannel || ReadsKeysByPattern(c.spec, c.argv) ||
                 (c.p.key_index < 0 && listed.slot != storage::kNoSlot);
  listed.script = std::move(inspection.script);
  return listed;
}

// The commands of a batch may run as a transaction, or be sent one by one without the state that Forward has for them.
bool ProxyClient::MayBatch(const Command& c) const {
  if (!context_->peers->all_run_parts() || s_.st.reply_mode != ClientReplyMode::kOn || queue_.tracking() != nullptr ||
      c.text.size() >= RequestTexts::kLarge || (c.policy.route != Route::kKeys && c.policy.route != Route::kSplit)) {
    return false;
  }
  if (c.p.kind == Prepared::Kind::kCrossSlot) return CheckSplit(c).empty() && !Listed(c).conditional;
  return c.p.key_index >= 0 && !c.p.info->script && !MayBlock(c.spec, c.argv) && (c.spec.flags & kFlagNoMulti) == 0 &&
         !ReadsKeysByPattern(c.spec, c.argv);
}

Outcome ProxyClient::BeginBatch(const Command& c) {
  CommandList list(&s_);
  list.Add(Listed(c), c.argv);
  spanning_ = std::make_unique<SpanningRequest>(context_, &s_, &queue_, SpanningRequest::Kind::kBatch, std::move(list));
  return Outcome::kDone;
}

Outcome ProxyClient::FollowSpanning(const Prepared& p, Args argv, std::string_view input) {
  if (!p.recognized() || !spanning_->HasRoom(p.end - p.begin)) return Await(/*until_empty=*/true);
  const Command c = CommandOf(p, argv, input);
  // Forward reports a denial when the command's turn has come.
  const bool allowed = s_.st.account->needs_no_check() ||
                       (context_->loop->loops().acl().Refresh(&s_.st) && !s_.st.account->Check(c.spec, argv, s_.st.db));
  if (!allowed || !MayBatch(c)) return Await(/*until_empty=*/true);
  ++p.info->forwarded;
  s_.last_spec = &c.spec;
  spanning_->list().Add(Listed(c), argv);
  return Outcome::kDone;
}

void ProxyClient::AdvanceSpanning() {
  if (!spanning_->Advance()) return;
  spanning_.reset();
  queue_.Deliver();
}

}  // namespace skein::node

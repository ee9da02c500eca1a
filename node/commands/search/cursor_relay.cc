#include "node/commands/search/cursor_relay.h"

#include <charconv>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/api/loop.h"
#include "node/forward/peer_calls.h"

namespace skein::node {
namespace {

class RelayedCursorCommand final : public SearchContinuation {
 public:
  RelayedCursorCommand(const SearchCall& context, std::vector<std::string> nodes, const absl::Status& not_found)
      : SearchContinuation(context),
        nodes_(std::move(nodes)),
        not_found_(not_found.message()),
        options_(context.JobOptions()) {}

  Progress Continue(SearchCall& context) override {
    const auto fail = [&context](std::string_view error) {
      context.call.reply->Error(error);
      return Progress::kReplied;
    };
    // Several nodes may have the same tag.
    if (call_ != nullptr && call_->error() == not_found_ && nodes_.size() > 1) {
      call_.reset();
      nodes_.pop_back();
    }
    if (call_ == nullptr) {
      const PeerCalls& calls = context.call.loop->peer_calls();
      const bus::NodeIndex node = calls.peers().Find(nodes_.back());
      if (node == bus::kNobody) return fail(not_found_);
      const int resp = options_.form == search::reply::Form::kMaps ? 3 : 2;
      call_ = calls.Start(node, context.client.state(), resp, context.call.argv, &options_.memory);
      if (call_ != nullptr) return Progress::kWaiting;
      if (calls.peers().SeemsDown(node) || SearchClock::now() - began > std::chrono::milliseconds(calls.patience_ms()))
        return fail("ERR The node that has this cursor is unreachable: repeat FT.AGGREGATE");
      calls.Sleep(context.call.caller.client_id, 20);
      return Progress::kWaiting;
    }
    if (!call_->ended()) return Progress::kWaiting;
    // The error must not invite a retry, which could skip a page.
    if (call_->may_retry())
      return fail("ERR A page of this cursor may be lost, so repeat FT.AGGREGATE: " + call_->error());
    if (!call_->error().empty()) return fail(call_->error());
    context.call.reply->Raw(call_->reply());
    return Progress::kReplied;
  }

 private:
  std::vector<std::string> nodes_;
  const std::string not_found_;
  SearchJob::Options options_;
  std::unique_ptr<PeerCall> call_;
};

}  // namespace

uint32_t CursorTagOf(std::string_view node_id) {
  const std::string_view digits = node_id.substr(0, 6);
  static_assert(search::aggregate::CursorTable::kNodeTags == 1 << 6 * 4);
  uint32_t tag = 0;
  std::from_chars(digits.begin(), digits.end(), tag, 16);
  return tag;
}

absl::Status RelayCursorCommand(SearchCall& context, uint64_t cursor, const absl::Status& not_found) {
  std::vector<std::string> nodes;
  for (const bus::TopologyNode& node : context.call.loop->topology()->nodes) {
    if (!node.myself && CursorTagOf(node.id()) == search::aggregate::CursorTable::NodeTagOf(cursor))
      nodes.push_back(node.id());
  }
  if (nodes.empty() || context.client.state().forwarded) return not_found;
  context.client.continuation() = std::make_unique<RelayedCursorCommand>(context, std::move(nodes), not_found);
  context.Continue();
  return absl::OkStatus();
}

}  // namespace skein::node

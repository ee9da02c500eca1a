// The batches of sessions that have a part in proxy-port (node/forward).
#include <string_view>

#include "node/dispatch/dispatcher.h"

namespace skein::node {
namespace {

CommandInfo* BuiltIn(CommandInfos& infos, std::string_view name) { return infos.FindOriginal({&name, 1}); }

}  // namespace

std::optional<size_t> Dispatcher::ExecuteProxiedBatch(ClientSession& s, const RespLimits& limits,
                                                      std::string_view input) {
  for (size_t i = 0; i < batch_->size; ++i) {
    const Prepared& p = batch_->commands[i];
    const std::optional<Outcome> outcome = parts_.forward->Forward(s, p, batch_->argv(i), input.substr(p.begin));
    if (s.st.tracking.caching && outcome.has_value() && outcome != Outcome::kAgain) [[unlikely]]
      s.st.tracking.caching = KeepsCaching(s, p);
    if (!outcome.has_value()) {
      const std::optional<size_t> done = ExecuteEach(s, limits, input.size(), i, i + 1);
      if (done != p.begin) s.st.peer_answers.reset();  // a postponed command still needs them
      if (done.has_value()) return done;
      locks_.UnlockAll();
    } else if (s.st.close_after_reply || s.st.close_now) {
      return input.size();
    } else if (outcome != Outcome::kDone) {
      return outcome == Outcome::kAgain ? p.begin : p.end;
    }
  }
  return std::nullopt;
}

void Dispatcher::ReplaceScans() {
  CommandInfos& infos = parts_.meter->commands();
  for (size_t i = 0; i < batch_->size; ++i) {
    Prepared& p = batch_->commands[i];
    if (p.kind != Prepared::Kind::kAllShards || p.routed || p.info != BuiltIn(infos, "scan")) continue;
    p.info = BuiltIn(infos, "clusterscan");
    p.kind = Prepared::Kind::kSession;
  }
}

const CommandSpec& Dispatcher::RequestedCommand(const Prepared& p) {
  CommandInfos& infos = parts_.meter->commands();
  const bool replaced = p.kind == Prepared::Kind::kSession && p.info == BuiltIn(infos, "clusterscan");
  return replaced ? *BuiltIn(infos, "scan")->stats.spec : p.spec();
}

}  // namespace skein::node

// Routes each operator command to its component.
#include <string>
#include <variant>

#include "bus/engine/core.h"
#include "bus/placement/witness.h"

namespace skein::bus {
namespace {

template <typename... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <typename... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;
}  // namespace

void EngineCore::OnOperator(const OperatorEvent& event) {
  heartbeat_only_ = pace_.Many() && (std::holds_alternative<CatalogCommand>(event.command) ||
                                     std::holds_alternative<TimelineCommand>(event.command));
  // A console asks often, and has a limit of its own. A relayed message waits for nothing.
  if (!std::holds_alternative<InquireCommand>(event.command) &&
      !std::holds_alternative<CatalogCommand>(event.command) &&
      !std::holds_alternative<NoteSharedStateCommand>(event.command) &&
      !std::holds_alternative<TimelineCommand>(event.command) && sizes().waiting >= kMaxPending) {
    return out_.Fail(event.request, "ERR too many cluster commands wait for the disk or the data plane");
  }
  if (std::string why = WhyNotForWitness(table_, event.command); !why.empty()) return out_.Fail(event.request, why);
  if (protocol_.OnOperator(event)) return;
  const uint64_t request = event.request;
  std::visit(Overloaded{
                 [](const FailoverCommand&) {},  // the protocol always takes these four
                 [](const HandOverCommand&) {},
                 [](const RequestFailoverCommand&) {},
                 [](const TransferCommand&) {},
                 [&](const ReplicateCommand& c) { roles_.On(request, c, elections_.FailoverInProgress()); },
                 [&](const SeedsCommand& c) { discovery_.On(request, c); },
                 [&](const ScaleCommand& c) {
                   lost_shards_.set_automatic(c.replace_lost_shards);
                   quorum_.set_replace_lost_shards(c.replace_lost_shards);
                   scaling_.On(request, c);
                 },
                 [&](const ReplaceLostShardsCommand& c) { lost_shards_.On(request, c); },
                 [&](MarkCommand c) { scaling_.On(request, c); },
                 [&](const InquireCommand& c) { inquiries_.Ask(request, c.id, c.details); },
                 [&](const CatalogCommand& c) { relay_.On(request, c); },
                 [&](NoteSharedStateCommand c) { persistence_.On(request, c); },
                 [&](const TimelineCommand& c) { relay_.On(request, c); },
                 [&](const MeetCommand& c) { links_.On(request, c); },
                 [&](const ForgetCommand& c) { identity_.On(request, c); },
                 [&](MarkRestoredCommand c) { identity_.On(request, c); },
                 [&](const CountFailureReportsCommand& c) { failures_.On(request, c); },
                 [&](const AddSlotsCommand& c) { slot_commands_.On(request, c, formation_.Completed()); },
                 [&](const DelSlotsCommand& c) { slot_commands_.On(request, c); },
                 [&](const FlushSlotsCommand& c) { slot_commands_.On(request, c); },
                 [&](const BumpEpochCommand& c) { slot_commands_.On(request, c); },
                 [&](const SetSlotCommand& c) {
                   slot_commands_.On(request, c, elections_.freezing(), formation_.Completed());
                 },
                 [&](const SetConfigEpochCommand& c) { epochs_.On(request, c, links_.Meeting()); },
                 [&](const AnnounceCommand& c) { settings_.On(request, c); },
                 [&](const SettingsCommand& c) { settings_.On(request, c); },
                 [&](const PlaceDatabasesCommand& c) { settings_.On(request, c); },
                 [&](const SaveConfigCommand&) { own_.WaitDurable(request); },
                 [&](const ResetCommand& c) {
                   if (reset_.On(request, c)) RunHeldCommands();
                 },
             },
             event.command);
}

void EngineCore::RunHeldCommands() {
  for (const OperatorEvent& event : held_.TakeReady()) OnOperator(event);
}

void EngineCore::RunPostponedCommands() {
  if (dirty_.owners) return;  // they would see outdated owners
  for (const OperatorEvent& event : quorum_.TakeReadyCommands()) OnOperator(event);
  // The command that has asked for this runs in the next step, when the slots have no owner.
  for (const NodeId& id : quorum_.TakeLostNodes()) {
    heartbeat_only_ = false;
    identity_.Forget(table_.Find(id), "its shard has failed, and CLUSTER ADDSLOTS takes one of its slots");
  }
}

}  // namespace skein::bus

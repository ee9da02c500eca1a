// CLUSTER subcommands. Replies and error texts are those of Redis 7.2 (https://redis.io/commands/?group=cluster).
#include "bus/engine/operator.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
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

void OperatorCommands::OnOperator(const OperatorEvent& event) {
  if (std::string why = WhyNotForWitness(table_, event.command); !why.empty()) return out_.Fail(event.request, why);
  if (protocol_.OnOperator(event)) return;
  const uint64_t request = event.request;
  std::visit(Overloaded{
                 [](const FailoverCommand&) {},  // the protocol always takes these four
                 [](const HandOverCommand&) {},
                 [](const RequestFailoverCommand&) {},
                 [](const TransferCommand&) {},
                 [&](const ReplicateCommand& c) { roles_.On(request, c); },
                 [&](const SeedsCommand& c) { discovery_.On(request, c); },
                 [&](const ScaleCommand& c) {
                   lost_shards_.set_automatic(c.replace_lost_shards);
                   scaling_.On(request, c);
                 },
                 [&](const ReplaceLostShardsCommand& c) { lost_shards_.On(request, c); },
                 [&](MarkCommand c) { scaling_.On(request, c); },
                 [&](const InquireCommand& c) { inquiries_.Ask(request, c.id, c.details); },
                 [&](const auto& c) { On(request, c); },
             },
             event.command);
}

void OperatorCommands::On(uint64_t request, const CatalogCommand& c) {
  if (const Node* const node = table_.FindHex(c.id); node != nullptr && !node->self) {
    auto message = std::make_shared<proto::BusMessage>();
    message->set_catalog(c.message);
    SendTo(*node, std::move(message));
  }
  out_.Add(ReplyEffect{request, {}});  // without waiting for a topology
}

void OperatorCommands::On(uint64_t request, const TimelineCommand& c) {
  auto message = std::make_shared<proto::BusMessage>();
  message->set_timeline(c.message);
  for (const std::string& id : c.ids) {
    if (const Node* const node = table_.FindHex(id); node != nullptr && !node->self) SendTo(*node, message);
  }
  out_.Add(ReplyEffect{request, {}});
}

void OperatorCommands::On(uint64_t request, const MeetCommand& c) {
  unsigned char address[sizeof(in6_addr)];
  uint32_t bus_port = c.bus_port != 0 ? c.bus_port : c.port + 10000u;
  bool valid = inet_pton(AF_INET, c.ip.c_str(), address) == 1 || inet_pton(AF_INET6, c.ip.c_str(), address) == 1;
  if (!valid || c.port == 0 || bus_port > 65535) {
    return out_.Fail(request, absl::StrCat("ERR Invalid node address specified: ", c.ip, ":", c.port));
  }
  if (!links_.StartHandshake(c.ip, c.port, static_cast<uint16_t>(bus_port), NodeId(), Greeting::kMeet)) {
    return out_.Fail(request, "ERR too many CLUSTER MEET handshakes in progress");
  }
  out_.Reply(request);
}

void OperatorCommands::On(uint64_t request, const ForgetCommand& c) {
  if (bootstrap_.Dismiss(c.id)) return own_.WaitDurable(request);
  Node* node = table_.FindHex(c.id);
  if (node == nullptr) {
    auto id = NodeId::FromHex(c.id);
    if (id && identity_.IsForgotten(*id)) return out_.Reply(request);
    return out_.Fail(request, absl::StrCat("ERR Unknown node ", c.id));
  }
  if (node->self) return out_.Fail(request, "ERR I tried hard but I can't forget myself...");
  if (self()->record().primary_id == node->id()) return out_.Fail(request, "ERR Can't forget my master!");
  identity_.Forget(node, "CLUSTER FORGET");
  own_.WaitDurable(request);
}

void OperatorCommands::On(uint64_t request, const ResetCommand& c) {
  if (c.has_keys && self()->record().primary()) {
    return out_.Fail(request, "ERR CLUSTER RESET can't be called with master nodes containing keys");
  }
  if (c.has_keys && promotion_.pending()) return out_.Fail(request, "ERR This node has just been elected as a primary");
  // First the data plane lets go of what it has.
  if (SlotSet open = own_.slots().kept(); open.any()) ownership_.GiveUp(open, {});
  if (ownership_.HoldForClosing(request, c)) return;
  links_.DropHandshakes("reset");
  identity_.LeaveCluster("reset");
  own_.Reset(&random_);
  transfers_.Drop();
  slots_.overrides.clear();
  records_.ForgetNews();
  failures_.ForgetReports();
  heartbeats_.ForgetRound();
  status_.must_sync = false;
  identity_.Detach();
  candidacy_.Cancel();
  promotion_.Cancel();
  voter_.ForgetRequests();
  failover_.Reset();
  electorate_.ClearPast();
  right_ = VotingRight();
  if (c.hard) {
    epochs_.Reset();
    persistence_.ForgetEpoch();
    promises_.ForgetVotes();
    own_.NewIdentity(&random_);
    own_.AdoptOptions(options_);
    if (!self()->record().ip_fixed) own_.SetIp(self()->record().ip);
    table_.Remove(self());
    Note(EventKind::kConfig, "reset: this node has a new id");
  } else {
    Note(EventKind::kConfig, "reset: all other nodes and slots forgotten");
  }
  quorum_.NoteGroup();
  persistence_.IgnorePendingWrites();
  persistence_.RefreshSelf();
  own_.WaitDurable(request);
  ownership_.RunHeld();
}

bool OperatorCommands::SlotBusy(uint16_t slot) const {
  if (own_.slots().Keeps(slot)) return true;
  uint16_t owner = slots_.owner[slot];
  return owner != kNobody && owner != self()->index;
}

// Shared by ADDSLOTS and DELSLOTS. Answers errors itself.
bool OperatorCommands::ReadRanges(uint64_t request, const std::vector<SlotRange>& ranges, bool del, SlotSet* slots) {
  for (SlotRange r : ranges) {
    if (r.first >= kSlots || r.last >= kSlots) {
      out_.Fail(request, "ERR Invalid or out of range slot");
      return false;
    }
    if (r.first > r.last) {
      out_.Fail(request, absl::StrCat("ERR start slot number ", r.first, " is greater than end slot number ", r.last));
      return false;
    }
    for (uint32_t s = r.first; s <= r.last; ++s) {
      bool busy = SlotBusy(static_cast<uint16_t>(s));
      if (busy != del) {
        out_.Fail(request, absl::StrCat("ERR Slot ", s, del ? " is already unassigned" : " is already busy"));
        return false;
      }
      if ((*slots)[s]) {
        out_.Fail(request, absl::StrCat("ERR Slot ", s, " specified multiple times"));
        return false;
      }
      slots->set(s);
    }
  }
  return true;
}

void OperatorCommands::On(uint64_t request, const AddSlotsCommand& c) {
  SlotSet slots;
  if (ReadRanges(request, c.ranges, false, &slots)) protocol_.AddSlots(request, slots);
}

void OperatorCommands::On(uint64_t request, const DelSlotsCommand& c) {
  SlotSet slots;
  if (!ReadRanges(request, c.ranges, true, &slots)) return;
  SlotSet mine = slots & own_.slots().kept();
  for (uint32_t s = 0; s < kSlots; ++s) {
    if (!slots[s]) continue;
    uint16_t slot = static_cast<uint16_t>(s);
    own_.StopImporting(slot);
    own_.StopMigrating(slot);
    slots_.overrides.erase(slot);
    if (slots_.owner[s] != kNobody && slots_.owner[s] != self()->index)
      ownership_.SetOverride(slot, NodeId(), kUnassignMs);
  }
  dirty_.state = true;
  if (mine.none()) return out_.Reply(request);
  ownership_.GiveUp(mine, protocol_.DeleteSlots(request, mine));
}

void OperatorCommands::On(uint64_t request, const FlushSlotsCommand& c) {
  if (c.has_keys) return out_.Fail(request, "ERR DB must be empty to perform CLUSTER FLUSHSLOTS.");
  SlotSet mine = own_.slots().kept();
  if (mine.none()) return out_.Reply(request);
  own_.StopMigratingAll();
  for (uint32_t s = 0; s < kSlots; ++s) {
    if (mine[s]) slots_.overrides.erase(static_cast<uint16_t>(s));
  }
  ownership_.GiveUp(mine, protocol_.DeleteSlots(request, mine));
}

void OperatorCommands::On(uint64_t request, const BumpEpochCommand& c) {
  if (ownership_.HoldForClosing(request, c)) return;
  // It needs no majority: this is how an operator assigns the slots of a majority that is gone.
  const bool bump = !epochs_.HasHighest();
  if (bump) epochs_.Set(epochs_.Max() + 1, "bumped by an operator");
  own_.WaitDurable(request, absl::StrCat(bump ? "BUMPED " : "STILL ", own_.record().config_epoch()));
}

void OperatorCommands::On(uint64_t request, const SetConfigEpochCommand& c) {
  size_t met = std::ranges::count_if(links_.handshakes(), [](const auto& h) { return !h->seed; });
  if (table_.size() + met > 1) {
    return out_.Fail(request,
                     "ERR The user can assign a config epoch only when the node does not know any other node.");
  }
  if (own_.record().config_epoch() != 0) return out_.Fail(request, "ERR Node config epoch is already non-zero");
  epochs_.Set(c.epoch, "CLUSTER SET-CONFIG-EPOCH");
  own_.WaitDurable(request);
}

void OperatorCommands::On(uint64_t request, const SaveConfigCommand&) { own_.WaitDurable(request); }

void OperatorCommands::On(uint64_t request, const CountFailureReportsCommand& c) {
  Node* node = table_.FindHex(c.id);
  if (node == nullptr) return out_.Fail(request, absl::StrCat("ERR Unknown node ", c.id));
  out_.ReplyInteger(request, failures_.CountReports(node));
}

void OperatorCommands::On(uint64_t request, const SetSlotCommand& c) {
  if (!self()->record().primary() || !own_.record().primary_id().empty()) {
    return out_.Fail(request, "ERR Please use SETSLOT only with masters.");
  }
  if (c.slot >= kSlots) return out_.Fail(request, "ERR Invalid or out of range slot");
  bool mine = own_.slots().Keeps(c.slot);
  if (c.kind != SetSlotKind::kStable && SlotsIn(own_.transfers())[c.slot]) {
    return out_.Fail(request,
                     absl::StrCat("ERR Slot ", c.slot, " is part of an atomic migration: wait for it to finish"));
  }
  // The successor may already have been elected, without this change.
  const bool bystander = c.kind == SetSlotKind::kNode && !mine && table_.FindHex(c.id) != self();
  if (failover_.freezing() && !bystander) return out_.Fail(request, "TRYAGAIN A failover is in progress in this shard");
  if (c.kind == SetSlotKind::kNode) return SetSlotToNode(request, c);
  if (c.kind == SetSlotKind::kStable) {
    own_.StopMigrating(c.slot);
    own_.StopImporting(c.slot);
  } else {
    bool out = c.kind == SetSlotKind::kMigrating;
    if (out && !mine) return out_.Fail(request, absl::StrCat("ERR I'm not the owner of hash slot ", c.slot));
    if (!out && mine) return out_.Fail(request, absl::StrCat("ERR I'm already the owner of hash slot ", c.slot));
    Node* node = table_.FindHex(c.id);
    if (node == nullptr) return out_.Fail(request, absl::StrCat("ERR I don't know about node ", c.id));
    if (!node->record().primary()) return out_.Fail(request, "ERR Target node is not a master");
    out ? own_.StartMigrating(c.slot, node->id()) : own_.StartImporting(c.slot, node->id());
    // A former owner that was its own electorate could not be replaced.
    if (own_.slots().claimed().none() && own_.record().witnesses().empty()) own_.SetElectorate(/*own=*/false, {});
  }
  dirty_.publish = true;
  own_.WaitReplicated(request, c);
}

void OperatorCommands::SetSlotToNode(uint64_t request, const SetSlotCommand& c) {
  Node* node = table_.FindHex(c.id);
  if (node == nullptr) return out_.Fail(request, absl::StrCat("ERR Unknown node ", c.id));
  if (!node->record().primary()) return out_.Fail(request, "ERR Target node is not a master");
  bool mine = own_.slots().Keeps(c.slot);
  if (mine && !node->self && c.keys_in_slot != 0) {
    return out_.Fail(request, absl::StrCat("ERR Can't assign hashslot ", c.slot,
                                           " to a different node while I still hold keys for this hash slot."));
  }
  const bool imported = node->self && own_.importing().contains(c.slot);
  if (imported && (ownership_.HoldForClosing(request, c) || ownership_.HoldForEpoch(request, c))) return;
  // redis-cli also tells every other primary, which has nothing to save.
  if (!node->self && !own_.slots().claimed()[c.slot] && !own_.slots().durable()[c.slot] &&
      !own_.migrating().contains(c.slot)) {
    if (slots_.owner[c.slot] != node->index) ownership_.SetOverride(c.slot, node->id(), kAssignMs);
    return out_.Reply(request);
  }
  if (c.keys_in_slot == 0) own_.StopMigrating(c.slot);
  dirty_.publish = true;
  if (node->self) {
    ownership_.Take(c.slot);
    return own_.WaitReplicated(request, c);
  }
  ownership_.SetOverride(c.slot, node->id(), kAssignMs);
  if (!mine) return own_.WaitReplicated(request, c);
  SlotSet slot;
  slot.set(c.slot);
  ownership_.GiveUp(slot, {{request, "OK", c}});
}

void OperatorCommands::On(uint64_t request, const AnnounceCommand& c) {
  if (absl::Status good = CheckAnnounced(c); !good.ok())
    return out_.Fail(request, absl::StrCat("ERR ", good.message()));
  const bool freed = c.ip.empty() && own_.record().ip_fixed();
  const std::string ip = own_.record().ip();
  options_.ip = c.ip;
  options_.hostname = c.hostname;
  options_.name = c.name;
  options_.availability_zone = c.availability_zone;
  options_.machine = c.machine;
  options_.preferred_endpoint = c.preferred_endpoint;
  options_.client = c.client;
  options_.port = c.port;
  options_.tls_port = c.tls_port;
  if (c.bus_port != 0) options_.bus_port = c.bus_port;
  own_.Announce(options_);
  if (freed) own_.SetIp(ip);  // until others say how they see us
  own_.WaitDurable(request);
}

void OperatorCommands::On(uint64_t request, const SettingsCommand& c) {
  if (c.node_timeout_ms <= 0) return out_.Fail(request, "ERR cluster-node-timeout must be positive");
  options_.node_timeout_ms = c.node_timeout_ms;
  options_.require_full_coverage = c.require_full_coverage;
  options_.replica_validity_factor = c.replica_validity_factor;
  options_.migration_barrier = c.migration_barrier;
  options_.min_replicas = c.min_replicas;
  options_.quorum_timeout_ms = c.quorum_timeout_ms;
  options_.quorum = c.quorum;
  options_.allow_replica_migration = c.allow_replica_migration;
  dirty_.check_state = dirty_.lease = dirty_.publish = true;
  heartbeats_.PingSoon();
  dirty_.confirm_now = true;
  lease_.LookSoon();
  for (const auto& node : table_.all()) pace_.Stir(*node);
  if (options_.no_failover == c.no_failover && own_.record().wants_quorum() == c.quorum &&
      own_.record().lease_ms() >= timeout())
    return out_.Reply(request);
  options_.no_failover = c.no_failover;
  own_.SetFailoverPolicy(c.quorum, c.no_failover);
  own_.SetLeaseDuration(std::max(own_.record().lease_ms(), static_cast<uint32_t>(timeout())));  // UpdateLease lowers it
  own_.WaitDurable(request);
}

}  // namespace skein::bus

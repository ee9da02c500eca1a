#include "bus/placement/lost_shards.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/placement/idle.h"

namespace skein::bus {
namespace {
constexpr int64_t kLostLookMs = 250;
constexpr int64_t kReplaceWithinMs = 5000;
// How long the record of the new owner tells of the loss.
constexpr int64_t kReportLossMs = int64_t{24} * 3600 * 1000;
constexpr char kSeeLostShard[] = ". See ops/runbooks/lost-shard.md";
}  // namespace

void LostShards::Tend() {
  OwnState& own = *parts_.own;
  if (!own.started() || parts_.clock.now() < next_look_ms_) return;
  next_look_ms_ = parts_.clock.now() + kLostLookMs;
  if (!own.record().replaced_shard().empty() &&
      parts_.clock.unix_ms() - kReportLossMs > own.record().replaced_unix_ms()) {
    own.ForgetLostShard();
  }
  CountReplacements();
  Assess();
  for (const Shard& shard : *lost_) {
    const bool due = automatic_ && !shard.needs_command && shard.heir == parts_.table->self()->id();
    if (due && parts_.access->MayTakeSlots()) TakeOver(shard);
  }
  TendRequests();
}

// ---- Which shards are lost

void LostShards::Assess() {
  std::vector<Shard> lost;
  for (const Node* owner : parts_.successors->Replaced()) {
    const std::vector<const Node*> nodes = LostNodes(*owner);
    if (nodes.empty()) continue;
    const Node* const heir = ChooseHeir(*owner, nodes, lost);
    Shard shard{owner->record().shard_id, owner->id(), heir != nullptr ? heir->id() : NodeId(), Obstacle(*owner)};
    if (heir == nullptr && shard.obstacle.empty()) shard.obstacle = "no spare node is running";
    // A governed shard may still be serving behind a partition, and a node that started with keys may have the shard's.
    // The directive accepts the first risk under quorum-memory, which is the only quorum mode that allows it.
    const bool cache = automatic_ && parts_.own->record().wants_quorum();
    shard.needs_command = (Governed(*parts_.groups, shard.id) && !cache) || (heir != nullptr && !MayTakePart(*heir));
    if (std::ranges::count(*lost_, shard.id, &Shard::id) == 0) {
      parts_.out->Note(EventKind::kFail,
                       absl::StrCat("the shard of ", Name(*owner), " is lost: new nodes have replaced all its nodes",
                                    kSeeLostShard));
    }
    lost.push_back(std::move(shard));
  }
  lost_ = std::move(lost);
}

std::vector<const Node*> LostShards::LostNodes(const Node& owner) const {
  if (!owner.owner()) return {};
  std::vector<const Node*> nodes;
  for (const auto& node : parts_.table->all()) {
    if (node->record().shard_id != owner.record().shard_id && node->record().primary_id != owner.id()) continue;
    // What other members have heard counts, too.
    const bool silent =
        node->pfail && parts_.clock.now() - parts_.table->heard_ms(*node) >= parts_.clock.LeaseOf(*node);
    if (!silent || parts_.successors->Of(*node) == nullptr) return {};
    nodes.push_back(node.get());
  }
  return nodes;
}

// A successor that may have keys comes first, then that of the primary, which is in its zone.
const Node* LostShards::ChooseHeir(const Node& owner, const std::vector<const Node*>& nodes,
                                   const std::vector<Shard>& others) const {
  const auto succeeds = [&](const Node* spare) {
    return std::ranges::any_of(nodes, [&](const Node* node) { return parts_.successors->Of(*node) == spare; });
  };
  std::vector<const Node*> spares;
  for (const auto& node : parts_.table->all()) {
    if (!IsIdle(*node, *parts_.own, *parts_.promotion) || node->record().leaving || node->record().witness ||
        std::ranges::count(others, node->id(), &Shard::heir) != 0) {
      continue;
    }
    if (succeeds(node.get()) || (MayTakePart(*node) && node->record().stage == GroupStage::kNone)) {
      spares.push_back(node.get());
    }
  }
  if (spares.empty()) return nullptr;
  return std::ranges::min(spares, {}, [&](const Node* spare) {
    return std::tuple(!succeeds(spare), MayTakePart(*spare), spare != parts_.successors->Of(owner));
  });
}

std::string LostShards::Obstacle(const Node& owner) const {
  const Node* missing = nullptr;
  int majority = 0;  // reachable owners, less the others
  for (const auto& node : parts_.table->all()) {
    if (node->owner()) majority += node->reachable() ? 1 : -1;
    if (parts_.successors->Of(*node) != nullptr) continue;
    if (!node->reachable()) missing = node.get();
    if ((IncomingSlots(node->record().transfers) & ToSet(owner.record().claims)).any()) {
      return absl::StrCat("node ", Name(*node), " was importing some of its slots, and may have their keys");
    }
  }
  // In a minority, this node would not hear of a replica that has joined the shard and been elected.
  if (missing == nullptr || (majority > 0 && owner.fail)) return "";
  return absl::StrCat("no majority of the primaries confirms the loss, and node ", Name(*missing), " is unreachable");
}

// ---- Replacing them

void LostShards::TakeOver(const Shard& shard) {
  OwnState& own = *parts_.own;
  if (shard.heir != parts_.table->self()->id() || !shard.obstacle.empty() || own.slots().claimed().any()) return;
  const Node& owner = *parts_.table->Find(shard.primary);
  own.ReplaceLostShard(owner.record(), parts_.slots->Of(owner), parts_.clock.unix_ms());
  if (const quorum::ConfigurationPtr last = parts_.groups->Newest(shard.id)) parts_.epochs->Observe(last->epoch);
  parts_.epochs->Set(parts_.epochs->Max() + 1, absl::StrCat("replaces the lost shard of ", Name(owner)));
  parts_.dirty->push_to_all = true;
}

void LostShards::CountReplacements() {
  if (std::exchange(digest_, parts_.table->digest()) == parts_.table->digest()) return;
  for (const auto& node : parts_.table->all()) {
    const NodeId& shard = node->record().replaced_shard;
    if (shard.empty() || replaced_.Has(shard, parts_.clock.now())) continue;
    replaced_.Add(shard, INT64_MAX);
    ++replacements_.Edit();
    parts_.out->Note(EventKind::kFail, absl::StrCat("the keys of shard ", shard.Hex(), " are lost: node ", Name(*node),
                                                    " has taken over its slots"));
  }
}

void LostShards::On(uint64_t request, const ReplaceLostShardsCommand&) {
  Assess();
  Request waiting{request, parts_.clock.now() + kReplaceWithinMs, {}};
  for (const Shard& shard : *lost_) {
    waiting.shards.push_back(shard.id);
    if (shard.obstacle.empty()) continue;
    return parts_.out->Fail(request, absl::StrCat("ERR The shard of ", Name(*parts_.table->Find(shard.primary)),
                                                  " cannot be replaced: ", shard.obstacle, kSeeLostShard));
  }
  for (const auto& node : parts_.table->all()) {
    if (!lost_->empty() || !node->owner() || node->reachable()) continue;
    return parts_.out->Fail(
        request, absl::StrCat("ERR Primary ", Name(*node), " is unreachable, but its data may come ",
                              "back. A shard is lost when new nodes have replaced all its nodes ", "for a node timeout",
                              kSeeLostShard));
  }
  requests_.push_back(std::move(waiting));
  TendRequests();
}

void LostShards::OnMessage(const proto::ReplaceShard& message) {
  Assess();
  for (const Shard& shard : *lost_) {
    if (shard.id.bytes() == message.shard_id()) TakeOver(shard);
  }
}

// Follows Assess.
void LostShards::TendRequests() {
  const int64_t now = parts_.clock.now();
  std::erase_if(requests_, [&](const Request& request) {
    if (std::ranges::all_of(request.shards, [&](const NodeId& id) { return replaced_.Has(id, now); })) {
      parts_.out->ReplyInteger(request.id, std::ssize(request.shards));
      return true;
    }
    if (now < request.until_ms) return false;
    parts_.out->Fail(request.id, "TRYAGAIN A spare node has not taken over yet. See CLUSTER DOCTOR");
    return true;
  });
  for (const Shard& shard : *lost_) {
    const auto asks = [&](const Request& request) { return std::ranges::count(request.shards, shard.id) != 0; };
    if (!shard.obstacle.empty() || std::ranges::none_of(requests_, asks)) continue;
    const Node& heir = *parts_.table->Find(shard.heir);
    if (heir.self) {
      TakeOver(shard);
      continue;
    }
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_replace_shard()->set_shard_id(shard.id.Bytes());
    parts_.out->SendTo(heir, std::move(message));
  }
}

void LostShards::Publish(const std::vector<NodeIndex>& place, Topology* topology) const {
  topology->lost_shards_replaced = *replacements_;
  for (const Shard& shard : *lost_) {
    const Node* const owner = parts_.table->Find(shard.primary);
    if (owner != nullptr && owner->owner()) topology->lost_shards.push_back({place[owner->index], shard.obstacle});
  }
}

}  // namespace skein::bus

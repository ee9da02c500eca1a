#include "bus/engine/publish.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/copies/log_version.h"
#include "bus/placement/idle.h"

namespace skein::bus {

void TopologyBuilder::OnTick() {
  dirty_.check_state |= status_.must_sync || lapsed_ != lease_.over();
  // Times of pings and pongs are shown to people only, so they may be a little old; of many members nothing else is
  // looked at for their sake.
  if (now() - last_publish_ms_ >= std::max<int64_t>(1000, static_cast<int64_t>(table_.size()) * 40)) {
    times_old_ |= pace_.Many();
    if (!pace_.Many()) dirty_.Resample();
  }
}

void TopologyBuilder::PublishIfDue() {
  // A snapshot costs its size, so in a storm of news only some are made; what this node does itself is shown at once,
  // and before the answer that tells of it.
  routing_pending_ |= dirty_.check_state;
  const auto members = static_cast<int64_t>(table_.size());
  const int64_t pause = std::min<int64_t>(500, !pace_.Many()      ? 5 + members / 4
                                               : routing_pending_ ? 2 * members
                                                                  : 4 * members);
  auto due = [&] { return dirty_.Has(Dirty::kUrgent) || out_.has_replies() || now() - last_publish_ms_ >= pause; };
  publish_pending_ |= dirty_.Has(Dirty::kPublish);
  if (dirty_.check_state || (publish_pending_ && due()) || (dirty_.Has(Dirty::kPublish) && !pace_.Many()))
    UpdateState();
  publish_pending_ |= dirty_.Has(Dirty::kPublish);
  dirty_.Clear(Dirty::kPublish);
  if ((publish_pending_ || times_old_) && due()) Publish();
}

std::string TopologyBuilder::Coverage() const {
  if (!options_.require_full_coverage) return "";
  const uint32_t unassigned = slots_.unassigned - slots_.in_transit.count();
  if (unassigned != 0) return absl::StrCat(unassigned, " slots are not assigned");
  for (const auto& node : table_.all()) {
    if (!node->fail || node->owned == 0) continue;
    // A governed primary that cannot serve has itself flagged, so that it can be replaced. Only its own shard stops.
    if (node->out.state == OutLink::kBound && Governed(quorum_.groups(), node->record().shard_id)) continue;
    return absl::StrCat(node->owned, " slots belong to the failed ", Name(*node));
  }
  return "";
}

void TopologyBuilder::UpdateState() {
  dirty_.check_state = false;
  dirty_.groups = true;
  lapsed_ = lease_.over();
  status_.suspects.clear();
  for (const auto& node : table_.all()) {
    if (node->pfail || node->fail) status_.suspects.push_back(node->index);
  }
  std::string why = protocol_.WhyNotServing();
  // What an operator wants to know first.
  if (std::string coverage = Coverage(); !coverage.empty()) why = std::move(coverage);
  if (bootstrap_.conflict().has_value()) why = bootstrap_.Reason();
  bool ok = why.empty();
  if (ok != status_.ok) {
    dirty_.Mark(Dirty::kPublishNow);
    Note(EventKind::kState,
         ok ? std::string("cluster state changed: ok") : absl::StrCat("cluster state changed: fail: ", why));
  }
  status_.ok = ok;
  if (ok && own_.slots().claimed().any()) formation_.MarkServed();
  why_not_ok_ = std::move(why);
}

TopologyNode TopologyBuilder::Describe(const Node& node) const {
  TopologyNode t;
  const Record& r = node.record();
  t.identity = r.identity;
  if (r.ip.empty() && !node.seen_ip->empty()) {
    MemberIdentity seen = *r.identity;
    seen.ip = node.seen_ip->str();
    t.SetIdentity(std::move(seen));
  }
  t.port = r.port;
  t.tls_port = r.tls_port;
  t.bus_port = r.bus_port;
  t.databases = r.databases;
  t.placements = r.placements;
  t.primary = r.primary();
  t.myself = node.self;
  t.fail = node.fail;
  t.pfail = node.pfail && !node.fail;
  t.no_address = node.no_address;
  t.forgot_us = node.forgot_us;
  t.no_failover = r.no_failover;
  t.stage = r.stage;
  t.leaving = r.leaving;
  t.witness = r.witness;
  t.capabilities = r.capabilities;
  t.takes_part = MayTakePart(node);
  t.replaced_lost_shard = !r.replaced_shard.empty();
  t.link_up = node.self || node.out.state == OutLink::kBound;
  t.cannot_save = node.self ? !disk_.error->empty() : node.has_disk_fault(kStateFileFails);
  t.config_epoch = r.config_epoch;
  t.ping_sent_ms = node.unanswered_ms != 0 ? node.unanswered_unix_ms : 0;
  t.pong_received_ms = node.self ? 0 : clock_.unix_ms() - (now() - table_.heard_ms(node));
  t.offset = node.offset;
  t.traits = node.traits;
  t.link_down_since_ms = node.link_down_unix_ms;
  t.loading = node.loading && !t.primary;
  return t;
}

void TopologyBuilder::Publish() {
  publish_pending_ = routing_pending_ = times_old_ = false;
  dirty_.Clear(Dirty::kUrgent);
  last_publish_ms_ = now();
  own_.OnPublished(++version_);
  self()->offset = copies::OffsetOf(data_.positions);
  topology_ = Build();
  quorum_.OnPublished(*topology_);
  out_.Add(PublishEffect{topology_});
}

TopologyPtr TopologyBuilder::Build() const {
  auto t = std::make_shared<Topology>();
  t->version = version_;
  std::vector<NodeIndex> place(table_.places(), kNobody);
  auto add = [&](const Node& node) {
    place[node.index] = static_cast<NodeIndex>(t->nodes.size());
    t->nodes.push_back(Describe(node));
  };
  t->nodes.reserve(table_.size() + links_.handshakes().size());
  add(*self());
  for (const auto& node : table_.all()) {
    if (!node->self) add(*node);
  }
  for (const auto& node : table_.all()) {
    if (Node* primary = table_.PrimaryOf(*node)) {
      t->nodes[place[node->index]].primary_index = place[primary->index];
    }
    if (!node->owner() || !node->record().own_electorate) continue;
    t->electorates.push_back({place[node->index], {place[node->index]}});
    for (const NodeId& id : node->record().witnesses) {
      const Node* const witness = table_.Find(id);
      t->electorates.back().voters.push_back(witness == nullptr ? kNobody : place[witness->index]);
    }
  }
  for (const auto& h : links_.handshakes()) {
    if (h->seed) continue;
    TopologyNode n;
    n.SetIdentity({h->shown_id.Hex(), h->shown_id.Hex(), h->ip, ""});
    n.port = h->port;
    n.bus_port = h->bus_port;
    n.handshake = true;
    n.link_up = h->out.state == OutLink::kGreeting;
    t->nodes.push_back(std::move(n));
  }
  std::vector<uint16_t> with_transit;
  if (!slots_.in_transit.empty()) slots_.in_transit.FillOwners(&(with_transit = slots_.owner));
  const std::vector<uint16_t>& owners = with_transit.empty() ? slots_.owner : with_transit;
  for (uint32_t s = 0, end; s < kSlots; s = end) {
    end = RunEnd(owners.data(), s);
    NodeIndex index = owners[s] == kNobody ? kNobody : place[owners[s]];
    std::fill(t->owner.begin() + s, t->owner.begin() + end, index);
    if (index == kNobody) continue;
    TopologyNode& n = t->nodes[index];
    n.slot_count += end - s;
    n.slots.push_back({static_cast<uint16_t>(s), static_cast<uint16_t>(end - 1)});
  }
  if (self()->record().primary()) {  // not during its promotion
    for (const auto& [slot, peer] : own_.migrating()) t->migrating.push_back({slot, peer.Hex()});
    for (const auto& [slot, peer] : own_.importing()) t->importing.push_back({slot, peer.Hex()});
  }
  // A slot that has been assigned to this node is imported until the claim is durable. Otherwise its giver's ASK and
  // this node's MOVED would send clients back and forth.
  for (const auto& [slot, o] : slots_.overrides) {
    const uint16_t giver = owners[slot];
    if (o.target != self()->id() || giver == kNobody || giver == self()->index || own_.importing().contains(slot))
      continue;
    if (own_.slots().Keeps(slot)) t->importing.push_back({slot, table_.At(giver)->id().Hex()});
  }
  const Node* const upstream = own_.PrimaryIn(table_);
  if (upstream != nullptr) {
    t->primary_migrating = ToSlotMoves(upstream->record().migrating);
    t->primary_importing = ToSlotMoves(upstream->record().importing);
  }
  for (const Transfer& one : upstream != nullptr ? upstream->record().transfers : own_.transfers()) {
    t->transfers.push_back({one.id.Hex(), one.stage, one.slots});
  }
  t->unsharded = options_.unsharded;
  t->ok = status_.ok;
  t->why_not_ok = *why_not_ok_;
  t->state_file_error = *disk_.error;
  t->restore_token = quorum_.groups().token();
  if (!own_.cluster().empty()) t->cluster_id = own_.cluster().id.Hex();
  t->cluster_restored = own_.cluster_restored();
  t->bootstrap_conflict = bootstrap_.conflict();
  t->second_cluster_node = seed_watch_.second_cluster_node();
  elections_.Publish(t.get());
  quorum_.Publish(place, t.get());
  formation_.Publish(&t->placement);
  t->placement.failing_seeds = seeds_.Failing(slots_.unassigned == kSlots);
  lost_shards_.Publish(place, t.get());
  for (const Node* node : successors_.Replaced()) {
    t->nodes[place[node->index]].successor = place[successors_.Of(*node)->index];
  }
  t->current_epoch = epochs_.current();
  t->size = electorate_.owners();
  t->slots_assigned = kSlots - slots_.unassigned + slots_.in_transit.count();
  for (const TopologyNode& n : t->nodes) {
    (n.fail ? t->slots_fail : n.pfail ? t->slots_pfail : t->slots_ok) += n.slot_count;
    t->databases.Merge(n.placements);
  }
  return t;
}

}  // namespace skein::bus

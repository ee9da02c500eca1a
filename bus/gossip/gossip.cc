#include "bus/gossip/gossip.h"

#include <algorithm>
#include <bit>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "bus/gossip/identity.h"
#include "bus/gossip/links.h"
#include "bus/gossip/pinger.h"
#include "bus/state/invariants.h"

namespace skein::bus {
namespace {
constexpr size_t kAllAtOnce = 64;   // members up to which a comparison starts with all versions
constexpr size_t kPushToAll = 16;   // peers up to which the owner tells everyone itself
constexpr size_t kRelayFanout = 4;  // peers told by each node that learns something, above that
}  // namespace

absl::StatusOr<RecordPtr> RecordExchange::Read(std::string_view bytes) {
  if (options_.records != nullptr) return options_.records->Read(bytes);
  absl::StatusOr<Record> read = ReadRecord(bytes);
  if (!read.ok()) return read.status();
  return Share(*std::move(read));
}

// Records come several times each, and most of the cost of one is taking it apart. They begin with id and version.
bool RecordExchange::Known(std::string_view bytes) const {
  constexpr size_t kVersionAt = 2 + 20 + 1;
  if (bytes.size() <= kVersionAt || bytes[0] != '\x0a' || bytes[1] != 20 || bytes[kVersionAt - 1] != '\x10')
    return false;
  auto id = NodeId::FromBytes(bytes.substr(2, 20));
  Node* node = id ? table_.Find(*id) : nullptr;
  if (node == nullptr || node->self) return false;
  uint64_t version = 0;
  for (size_t i = kVersionAt, shift = 0; i < bytes.size() && shift < 63; ++i, shift += 7) {
    version |= static_cast<uint64_t>(bytes[i] & 0x7f) << shift;
    if ((bytes[i] & 0x80) == 0) return version != 0 && version <= node->record().version;
  }
  return false;
}

RecordExchange::Taken RecordExchange::TakeRecord(std::string_view bytes, Node* from) {
  if (Known(bytes)) return Taken::kOld;
  absl::StatusOr<RecordPtr> read = Read(bytes);
  if (!read.ok()) {
    ++stats_.records_refused;
    return Taken::kRefused;
  }
  const Record& record = **read;
  if (record.id == self()->id()) {
    SawOwnRecord(record);
    return Taken::kOld;
  }
  Node* node = table_.Find(record.id);
  if (node == nullptr && identity_.IsForgotten(record.id)) return Taken::kOld;
  // Of no use to us or our clients before it knows where it lives; that makes a new version, which will be told as
  // well.
  if (node == nullptr && record.ip.empty()) return Taken::kOld;
  uint64_t known = node == nullptr ? 0 : node->record().version;
  if (record.version <= known) return Taken::kOld;
  if (record.version - known > kMaxVersionJump || !epochs_.Plausible(HighestEpochOf(record))) {
    ++stats_.records_refused;
    return Taken::kRefused;
  }
  if (!identity_.IsMembers(record, node, from)) return Taken::kOld;
  events_.OnRecord(record, node);
  epochs_.Observe(record.config_epoch);
  ++disk_.ownership;
  if (node == nullptr) {
    node = table_.Add(*read);
    if (node == nullptr) {
      ++stats_.records_refused;
      return Taken::kRefused;
    }
    table_.heard_ms(*node) = node->direct_ms = now();
    node->last_sync_ms = now() - 1000;
    node->out.next_try_ms = now();
    // The record that makes it a voter may have arrived before its own.
    const auto names_it = [&](const auto& n) { return std::ranges::count(n->record().witnesses, node->id()) != 0; };
    dirty_.owners |= !node->record().claims.empty() || std::ranges::any_of(table_.all(), names_it);
    if (record.elected_epoch != 0) node->elected_at = disk_.ownership;
    Note(EventKind::kJoin, absl::StrCat("node ", Name(*node), " joined: told by ", Name(*from)));
    links_.TendLink(node);
  } else {
    if (record.elected_epoch > node->record().elected_epoch) node->elected_at = disk_.ownership;
    if (record.lease_ms > clock_.LeaseOf(*node)) {
      node->lease_raised_at = disk_.ownership;
      if (self()->voter) dirty_.SaveSoon();
    }
    if (record.ip != node->record().ip || record.bus_port != node->record().bus_port) {
      table_.SetNoAddress(node, false);
      node->out.next_try_ms = std::min(node->out.next_try_ms, now());
    }
    node->had_replicas |=
        !node->record().primary() && record.primary() && !record.claims.empty();  // its primary's place
    // It has nothing of its new primary's yet; its next heartbeat knows better.
    if (node->record().primary() && !record.primary()) table_.SetLoading(node, true);
    table_.SetRecord(node, *read);
  }
  identity_.AdoptRestoredMark(record);
  node->taken_at = disk_.ownership;
  if (record.imports()) node->asked_version = 0;  // see AskForCommit
  news_.push_back(node->id());
  dirty_.lease |= !pace_.Many();  // else by the tick, or when owners change
  return Taken::kNew;
}

// Someone holds a newer record of us than we do, so our disk is behind (restored from a copy): speak over it.
void RecordExchange::SawOwnRecord(const Record& record) {
  if (record.version <= own_.record().version() || record.version - own_.record().version() > kMaxVersionJump) return;
  own_.SkipVersions(record.version - own_.record().version());
  events_.OnRestored();
  if (epochs_.Plausible(record.config_epoch)) epochs_.Observe(record.config_epoch);
}

void RecordExchange::SendRecords(const Node& peer, const std::vector<const Node*>& nodes) {
  std::shared_ptr<proto::BusMessage> m;
  size_t bytes = 0;
  for (const Node* node : nodes) {
    if (node->self && !own_.started()) continue;
    if (m == nullptr) m = std::make_shared<proto::BusMessage>();
    m->mutable_records()->add_record(node->record().bytes);
    bytes += node->record().bytes.size();
    if (bytes >= kMaxRecordsBytes) {
      SendTo(peer, std::move(m));
      m = nullptr;
      bytes = 0;
    }
  }
  if (m != nullptr) SendTo(peer, std::move(m));
}

std::vector<Node*> RecordExchange::PickPeers(size_t n) {
  std::vector<Node*> peers;
  for (const auto& node : table_.all()) {
    if (!node->self && node->link() != 0) peers.push_back(node.get());
  }
  for (size_t i = 0; i < n && i < peers.size(); ++i) std::swap(peers[i], peers[i + random_.Below(peers.size() - i)]);
  if (peers.size() > n) peers.resize(n);
  return peers;
}

void RecordExchange::PushOwnRecord() {
  dirty_.push_own = false;
  size_t n = dirty_.push_to_all ? table_.size() : table_.size() - 1 <= kPushToAll ? kPushToAll : 2 * kRelayFanout;
  dirty_.push_to_all = false;
  // Who hears that this node has no slots any more, and not yet who has them, would think that nobody does.
  std::vector<const Node*> said = TakersAndSelf();
  if (const Node* primary = own_.PrimaryIn(table_)) said.insert(said.begin(), primary);
  // The same holds for a single slot, so the records of those who take slots come first.
  const auto say_first = [&](const NodeId& id) {
    const Node* taker = table_.Find(id);
    if (taker != nullptr && std::ranges::find(said, taker) == said.end()) said.insert(said.begin(), taker);
  };
  for (const auto& [slot, peer] : own_.migrating()) say_first(peer);
  const auto newest = std::ranges::max_element(slots_.overrides, {}, [](const auto& o) { return o.second.since_ms; });
  if (newest != slots_.overrides.end()) say_first(newest->second.target);
  for (Node* peer : PickPeers(n)) SendRecords(*peer, said);
}

std::vector<const Node*> RecordExchange::TakersAndSelf() const {
  std::vector<const Node*> nodes;
  for (const Transfer& t : own_.transfers()) {
    const uint16_t taker = slots_.owner[t.slots.front().first];
    if (!t.incoming() && taker != kNobody && taker != self()->index) nodes.push_back(table_.At(taker));
  }
  nodes.push_back(self());
  return nodes;
}

// What was new to us is probably new to others. In small clusters the owner has told everyone.
void RecordExchange::RelayNews() {
  if (news_.empty()) return;
  std::sort(news_.begin(), news_.end());
  news_.erase(std::unique(news_.begin(), news_.end()), news_.end());
  std::vector<const Node*> nodes;
  for (const NodeId& id : news_) {
    if (Node* node = table_.Find(id); node != nullptr) nodes.push_back(node);
  }
  news_.clear();
  for (Node* peer : PickPeers(kRelayFanout)) SendRecords(*peer, nodes);
}

void RecordExchange::StartSync(Node* peer) {
  auto m = std::make_shared<proto::BusMessage>();
  proto::Sync* sync = m->mutable_sync();
  if (table_.size() <= kAllAtOnce) {
    sync->set_covered(~uint64_t{0});
    for (const auto& node : table_.all()) {
      auto* have = sync->add_have();
      have->set_id(node->id().Bytes());
      have->set_version(node->record().version);
    }
  } else {
    for (uint64_t b : table_.buckets()) sync->add_buckets(b);
  }
  SendTo(*peer, std::move(m));
}

void RecordExchange::OnSync(Node* from, const proto::Sync& sync) {
  if (sync.have_size() > static_cast<int>(kMaxNodes) || sync.want_size() > static_cast<int>(kMaxNodes) ||
      (sync.buckets_size() != 0 && sync.buckets_size() != NodeTable::kBuckets)) {
    ++stats_.messages_refused;
    return;
  }
  auto answer = std::make_shared<proto::BusMessage>();
  proto::Sync* reply = answer->mutable_sync();
  if (sync.buckets_size() != 0) {
    uint64_t differ = 0;
    for (int b = 0; b < NodeTable::kBuckets; ++b) {
      if (sync.buckets(b) != table_.buckets()[b]) differ |= uint64_t{1} << b;
    }
    reply->set_covered(differ);
    for (const auto& node : table_.all()) {
      if ((differ >> node->id().bucket() & 1) == 0) continue;
      auto* have = reply->add_have();
      have->set_id(node->id().Bytes());
      have->set_version(node->record().version);
    }
  }
  std::vector<const Node*> give;
  absl::flat_hash_set<NodeId> named;
  for (const proto::RecordVersion& have : sync.have()) {
    auto id = NodeId::FromBytes(have.id());
    if (!id || !named.insert(*id).second) continue;
    Node* node = table_.Find(*id);
    if (node == nullptr ? !identity_.IsForgotten(*id) : have.version() > node->record().version) {
      reply->add_want(id->Bytes());
    } else if (node != nullptr && have.version() < node->record().version) {
      give.push_back(node);
    }
  }
  if (sync.covered() != 0) {
    for (const auto& node : table_.all()) {
      if ((sync.covered() >> node->id().bucket() & 1) != 0 && !named.contains(node->id())) give.push_back(node.get());
    }
  }
  absl::flat_hash_set<NodeId> wanted;
  for (const std::string& bytes : sync.want()) {
    auto id = NodeId::FromBytes(bytes);
    if (!id || !wanted.insert(*id).second) continue;
    if (Node* node = table_.Find(*id); node != nullptr) give.push_back(node);
  }
  SendRecords(*from, give);
  if (reply->have_size() != 0 || reply->covered() != 0 || reply->want_size() != 0) SendTo(*from, std::move(answer));
}

void RecordExchange::OnRecords(Node* from, const proto::Records& records) {
  if (records.record_size() > static_cast<int>(kMaxNodes)) {
    ++stats_.messages_refused;
    return;
  }
  for (const std::string& bytes : records.record()) TakeRecord(bytes, from);
}

void RecordExchange::Ping(Node* node, Tell tell) { pinger_.Ping(node, tell); }

}  // namespace skein::bus

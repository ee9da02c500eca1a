#include "bus/gossip/pinger.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "bus/gossip/ages.h"

namespace skein::bus {

namespace {

constexpr int kAgeSteps = 24;                           // of one node timeout, in View::ages
constexpr size_t kAges = 512, kAgesOfFewVoters = 2048;  // in a view
constexpr size_t kSuspectsInView = 32;                  // sent

}  // namespace

void Pinger::Ping(Node* node, Tell tell) {
  if (node->out.state == OutLink::kBound) SendPing(node, Asks(node), tell);
}

void Pinger::SendPing(Node* node, uint64_t seq, Tell tell) {
  if (node->out.asked_ms == 0) node->out.asked_ms = now();
  auto m = std::make_shared<proto::BusMessage>();
  proto::Heartbeat* ping = m->mutable_ping();
  ping->set_seq(seq);
  ping->set_stalled_ms(own_status_.StalledMs());
  ping->set_loading(self()->loading);
  FillFaults(*node, ping);
  if (tell != Tell::kNothing) FillView(ping->mutable_view(), tell);
  Send(node->out.id, std::move(m));
}

// From now on `node` owes an answer to what has this number.
uint64_t Pinger::Asks(Node* node) {
  pace_.Stir(*node);
  node->ping_seq = ++ping_seq_;
  node->ping_sent_ms = now();
  if (node->unanswered_ms == 0) {
    node->unanswered_ms = now();
    node->unanswered_unix_ms = clock_.unix_ms();
  }
  return node->ping_seq;
}

// One member at a time, in rounds over a shuffled list: whatever the size of the cluster, the same bytes a second.
void Pinger::PingRound() {
  if (table_.size() <= 1 || now() < next_ping_ms_) return;
  next_ping_ms_ = now() + pace_.PingInterval();
  for (size_t tries = 0; tries < 4; ++tries) {  // skip a few that cannot be reached
    if (round_.empty()) {
      for (const auto& node : table_.all()) {
        if (!node->self) round_.push_back(node->index);
      }
      for (size_t i = round_.size(); i > 1; --i) std::swap(round_[i - 1], round_[random_.Below(i)]);
    }
    Node* node = table_.At(round_.back());
    round_.pop_back();
    if (node != nullptr && node->out.state == OutLink::kBound && node->ping_sent_ms == 0) {
      Ping(node, Tell::kAll);
      return;
    }
  }
}

void Pinger::FillView(proto::View* view, Tell tell) {
  view->set_digest(table_.digest());
  view->set_members(table_.members());
  view->set_node_count(static_cast<uint32_t>(table_.size()));
  view->set_current_epoch(epochs_.current());
  own_status_.FillOwnStatus(view);
  WriteTraits(self()->traits, view);
  for (uint64_t p : data_.positions) view->add_positions(p);
  for (size_t i = 0; i < std::min(status_.suspects.size(), kSuspectsInView); ++i) {
    if (++suspect_cursor_ >= status_.suspects.size()) suspect_cursor_ = 0;
    const Node* node = table_.At(status_.suspects[suspect_cursor_]);
    if (node != nullptr && (node->pfail || node->fail)) view->add_suspects(node->id().Bytes());
  }
  if (tell == Tell::kAll) FillAges(view);
}

void Pinger::FillAges(proto::View* view) {
  const int64_t unit = std::max<int64_t>(1, (timeout() + kAgeSteps - 1) / kAgeSteps);
  std::vector<int64_t>& heard = table_.heard();
  // Voters hear half of each other directly all the time (see LeaseRound), so they need others to tell less.
  const size_t count = std::min(heard.size(), 2 * electorate_.voters() > heard.size() ? kAges : kAgesOfFewVoters);
  if (pulse_cursor_ >= heard.size()) pulse_cursor_ = 0;
  view->set_age_first(static_cast<uint32_t>(pulse_cursor_));
  view->set_age_unit_ms(static_cast<uint32_t>(unit));
  view->set_age_count(static_cast<uint32_t>(count));
  table_.heard_ms(*self()) = now();
  std::string* const ages = view->mutable_ages();
  ages->resize((count + 1) / 2);
  const size_t before_end = std::min(count, heard.size() - pulse_cursor_);
  WriteAges(heard.data() + pulse_cursor_, before_end, now(), unit, 0, ages->data());
  WriteAges(heard.data(), count - before_end, now(), unit, before_end, ages->data());
  pulse_cursor_ = (pulse_cursor_ + count) % heard.size();
}

void Pinger::FillFaults(const Node& to, proto::Heartbeat* heartbeat) const {
  heartbeat->set_handicaps(self()->handicaps);
  heartbeat->set_seeks_successor(self()->seeks_successor);
  if (to.record().shard_id == self()->record().shard_id || self()->has_disk_fault(kStateFileFails)) {
    heartbeat->set_disk_faults(self()->disk_faults->value_or(0));
    if (const auto cause = self()->stop_cause) heartbeat->set_stop_cause(static_cast<uint32_t>(*cause));
  }
}

// Its group ranks it by them, and every node of an unsharded cluster reports them to Sentinel clients.
void Pinger::AnnounceTraits(const ReplicaTraits& traits, bool to_all) {
  if (!table_.SetTraits(self(), traits, clock_.unix_ms())) return;
  for (const auto& node : table_.all()) {
    if (!node->self && (to_all || node->record().shard_id == self()->record().shard_id))
      Ping(node.get(), Tell::kDigest);
  }
}

}  // namespace skein::bus

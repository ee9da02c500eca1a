#include "bus/gossip/heartbeat.h"

#include <algorithm>
#include <utility>

#include "bus/copies/log_version.h"
#include "bus/gossip/ages.h"
#include "bus/gossip/gossip.h"
#include "bus/gossip/links.h"
#include "bus/gossip/reports.h"
#include "bus/state/limits.h"
#include "glog/logging.h"

namespace skein::bus {
namespace {
constexpr int kAgeSteps = 24;                           // of one node timeout, in View::ages
constexpr size_t kAges = 512, kAgesOfFewVoters = 2048;  // in a view
constexpr size_t kSuspectsInView = 32;                  // sent
constexpr int kMaxSuspectsInView = 1000;                // taken
constexpr int64_t kSyncEveryMs = 100;
constexpr int64_t kMaxRoundTripMs = 1000;

void NoteAnswer(OutLink* out, int64_t now_ms) {
  if (out->asked_ms != 0) {
    // One late answer, as after a pause, must not raise the timeouts much.
    const int64_t average = out->round_trip_ms, sample = std::min(now_ms - out->asked_ms, kMaxRoundTripMs);
    out->round_trip_ms = static_cast<uint16_t>(
        out->answered_ms == 0 || sample < average ? (average + sample) / 2 : (7 * average + sample + 7) / 8);
  }
  out->asked_ms = 0;
  out->answered_ms = now_ms;
}
}  // namespace

void Heartbeats::ExcuseSilence() {
  for (const auto& node : table_.all()) {
    int64_t& heard = table_.heard_ms(*node);
    heard = std::max(heard, now() - timeout() / 2);
    node->direct_ms = std::max(node->direct_ms, now() - timeout() / 2);
    if (node->unanswered_ms != 0) node->unanswered_ms = now();
    node->ping_sent_ms = 0;
    node->out.asked_ms = 0;
  }
}

void Heartbeats::TendMembers() {
  table_.dues().SetWidth(std::clamp<int64_t>(timeout() / 128, 1, 100));
  if (now() >= next_sweep_ms_) {
    table_.heard_ms(*self()) = now();
    const int64_t earliest = table_.HastenSilent(now() - pace_.Unheard());
    // Times only grow, so none becomes too early before the earliest does.
    next_sweep_ms_ = !pace_.Many() ? now() : std::max(now() + pace_.PingInterval(), earliest + pace_.Unheard());
  }
  table_.dues().Take(now(), [this](uint16_t place) {
    Node* node = table_.At(place);
    if (node == nullptr || node->self) return;
    if (const int64_t next = TendNode(node); next != Dues::kNever) table_.dues().Set(place, next);
  });
}

// Returns when to look again if nothing happens; kNever: when it has not been heard of for long (see HastenSilent).
int64_t Heartbeats::TendNode(Node* node) {
  links_.TendLink(node);
  if (node->out.state != OutLink::kBound && node->unanswered_ms == 0) {
    node->unanswered_ms = now();
    node->unanswered_unix_ms = clock_.unix_ms();
  }
  const int64_t heard = table_.heard_ms(*node);
  bool due = now() - heard > pace_.Unheard();
  // Of many members some ping or answer is lost all the time, so a silence is tried often before it counts.
  const int64_t patience = std::max<int64_t>(timeout() / (pace_.Many() ? 16 : 4), 100);
  bool lost = node->ping_sent_ms != 0 && now() - node->ping_sent_ms > patience;
  if ((due && node->ping_sent_ms == 0) || lost) Ping(node, Tell::kNothing);
  failures_.Watch(node);
  failures_.Check(node);
  bool quiet = node->out.state == OutLink::kBound && node->out.asked_ms == 0 && node->ping_sent_ms == 0 &&
               node->unanswered_ms == 0 && !node->pfail && !node->fail &&
               node->stalled_ms < static_cast<uint64_t>(timeout());
  if (!quiet) {
    bool wants = node->out.state == OutLink::kNone && now() >= node->out.next_try_ms;
    if (!wants) return pace_.Soon();
    // No more dials in this tick. Those that have failed wait longer, not all for the same tick.
    return now() + (node->fail ? int64_t{100} * (1 + node->index % 8) : 0);
  }
  if (!node->troubled()) return Dues::kNever;
  if (node->trouble().orphan_since_ms == 0 && failures_.CountReports(node) == 0) node->ForgetTrouble();
  return pace_.Together(heard + pace_.Unheard());
}

void Heartbeats::Ping(Node* node, Tell tell) {
  if (node->out.state == OutLink::kBound) SendPing(node, Asks(node), tell);
}

void Heartbeats::Probe(Node* node) {
  if (node->out.state == OutLink::kBound) return SendPing(node, 0, Tell::kNothing);
  links_.TendLink(node);
}

void Heartbeats::SendPing(Node* node, uint64_t seq, Tell tell) {
  if (node->out.asked_ms == 0) node->out.asked_ms = now();
  auto m = std::make_shared<proto::BusMessage>();
  proto::Heartbeat* ping = m->mutable_ping();
  ping->set_seq(seq);
  ping->set_stalled_ms(host_.StalledMs());
  ping->set_loading(self()->loading);
  FillDiskFaults(*node, ping);
  if (tell != Tell::kNothing) FillView(ping->mutable_view(), tell);
  Send(node->out.id, std::move(m));
}

// From now on `node` owes an answer to what has this number.
uint64_t Heartbeats::Asks(Node* node) {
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
void Heartbeats::PingRound() {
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

void Heartbeats::FillView(proto::View* view, Tell tell) {
  view->set_digest(table_.digest());
  view->set_members(table_.members());
  view->set_node_count(static_cast<uint32_t>(table_.size()));
  view->set_current_epoch(epochs_.current());
  host_.FillOwnStatus(view);
  WriteTraits(self()->traits, view);
  for (uint64_t p : data_.positions) view->add_positions(p);
  for (size_t i = 0; i < std::min(status_.suspects.size(), kSuspectsInView); ++i) {
    if (++suspect_cursor_ >= status_.suspects.size()) suspect_cursor_ = 0;
    const Node* node = table_.At(status_.suspects[suspect_cursor_]);
    if (node != nullptr && (node->pfail || node->fail)) view->add_suspects(node->id().Bytes());
  }
  if (tell == Tell::kAll) FillAges(view);
}

void Heartbeats::FillAges(proto::View* view) {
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

void Heartbeats::FillDiskFaults(const Node& to, proto::Heartbeat* heartbeat) const {
  if (to.record().shard_id == self()->record().shard_id || self()->has_disk_fault(kStateFileFails)) {
    heartbeat->set_disk_faults(self()->disk_faults.value_or(0));
  }
}

void Heartbeats::TakeDiskFaults(Node* from, const proto::Heartbeat& heartbeat) {
  const bool could_not_save = from->has_disk_fault(kStateFileFails);
  from->disk_faults.reset();
  if (heartbeat.has_disk_faults()) from->disk_faults = static_cast<DiskFaults>(heartbeat.disk_faults());
  dirty_.publish |= from->has_disk_fault(kStateFileFails) != could_not_save;
}

void Heartbeats::TakeStall(Node* from, uint64_t ms) {
  if (ms >= static_cast<uint64_t>(timeout())) pace_.Stir(*from);
  from->stalled_ms = ms;
  if (ms >= static_cast<uint64_t>(timeout()) && !from->pfail) failures_.Check(from);
}

void Heartbeats::TakeLoading(Node* from, bool loading) {
  if (std::exchange(from->loading, loading) != loading && !from->record().primary()) dirty_.publish = true;
}

// Every node lists this replica in CLUSTER SLOTS only while it is not loading. The record comes first, because a node
// that learns of a new replica assumes that it is loading.
void Heartbeats::AnnounceLoading() {
  const std::optional<bool> loading = self()->record().primary() ? std::nullopt : std::optional(self()->loading);
  if (std::exchange(announced_loading_, loading) == loading || !loading.has_value()) return;
  for (const auto& node : table_.all()) {
    if (node->self || node->out.state != OutLink::kBound) continue;
    records_.SendOwnRecord(*node);
    SendPing(node.get(), 0, Tell::kNothing);
  }
}

// Its group ranks it by them, and every node of an unsharded cluster reports them to Sentinel clients.
void Heartbeats::AnnounceTraits(const ReplicaTraits& traits, bool to_all) {
  if (!self()->SetTraits(traits, clock_.unix_ms())) return;
  dirty_.publish = true;
  for (const auto& node : table_.all()) {
    if (!node->self && (to_all || node->record().shard_id == self()->record().shard_id))
      Ping(node.get(), Tell::kDigest);
  }
}

void Heartbeats::OnPing(Node* from, LinkId link, const proto::Heartbeat& ping) {
  TakeStall(from, ping.stalled_ms());
  TakeLoading(from, ping.loading());
  TakeDiskFaults(from, ping);
  auto m = std::make_shared<proto::BusMessage>();
  proto::Heartbeat* pong = m->mutable_pong();
  confirmations_.Answer(from, link, ping.seq(), pong);
  FillDiskFaults(*from, pong);
  if (ping.has_view()) FillView(pong->mutable_view(), ping.view().age_count() == 0 ? Tell::kDigest : Tell::kAll);
  confirmations_.AskBack(from, pong);
  Send(link, std::move(m));
  if (ping.has_view()) OnView(from, ping.view(), true);
}

void Heartbeats::OnPong(Node* from, LinkId link, const proto::Heartbeat& pong) {
  TakeStall(from, pong.stalled_ms());
  TakeLoading(from, pong.loading());
  TakeDiskFaults(from, pong);
  if (link == from->out.id) NoteAnswer(&from->out, now());
  if (pong.seq() == from->ping_seq && from->ping_sent_ms != 0) confirmations_.Answered(from, pong);
  if (pong.ask() != 0) {
    auto m = std::make_shared<proto::BusMessage>();
    confirmations_.Answer(from, link, pong.ask(), m->mutable_pong());
    FillDiskFaults(*from, m->mutable_pong());
    Send(link, std::move(m));
  }
  if (pong.has_view()) OnView(from, pong.view(), false);
}

void Heartbeats::OnView(Node* from, const proto::View& view, bool may_sync) {
  if (!epochs_.Plausible(view.current_epoch())) return;
  if (epochs_.Observe(view.current_epoch())) dirty_.state = dirty_.publish = true;
  if (view.positions_size() <= static_cast<int>(kMaxPositions)) {
    from->offset = copies::OffsetOf(view.positions());
  }
  if (from->SetTraits(ReadTraits(view), clock_.unix_ms())) dirty_.publish = true;
  if (view.version() == from->record().version) {
    from->decided_epoch = std::max(from->decided_epoch, view.decided_epoch());
  }
  if (view.members() == table_.members()) TakeAges(from, view);
  if (view.suspects_size() <= kMaxSuspectsInView) {
    for (const std::string& id : view.suspects()) reports_.TakeReport(from, id);
  }
  if (view.digest() == table_.digest()) {
    from->synced_ms = now();
    dirty_.check_state |= status_.must_sync && electorate_.Few();  // of many the next tick is soon enough
  } else if (may_sync && now() - from->last_sync_ms >= kSyncEveryMs && now() >= next_sync_ms_) {
    // While a large cluster changes, nearly every ping shows a difference, and mostly the same one.
    if (pace_.Many()) next_sync_ms_ = now() + kSyncEveryMs;
    from->last_sync_ms = now();
    records_.StartSync(from);
  }
}

// That others have heard of a member spares us a ping, but does not excuse a ping that it owes us (see
// FailureDetector).
void Heartbeats::TakeAges(Node* from, const proto::View& view) {
  std::vector<int64_t>& heard = table_.heard();
  const std::string& ages = view.ages();
  const int64_t unit = view.age_unit_ms();
  const size_t count = view.age_count();
  const size_t at = view.age_first();
  if (at >= heard.size() || count > heard.size() || ages.size() != (count + 1) / 2) return;
  if (unit <= 0 || unit > 3600 * 1000) return;
  const AgeTimes times = TimesOfAges(now(), unit);
  const int64_t own = table_.heard_ms(*from);
  const size_t before_end = std::min(count, heard.size() - at);
  ReadAges(times, ages.data(), 0, before_end, heard.data() + at);
  ReadAges(times, ages.data(), before_end, count - before_end, heard.data());
  table_.heard_ms(*from) = own;
}

// A message from the node itself.
void Heartbeats::Heard(Node* node) {
  table_.heard_ms(*node) = node->direct_ms = now();
  node->out.refused = false;
  if (node->pfail || node->fail) failures_.Returned(node);
}

}  // namespace skein::bus

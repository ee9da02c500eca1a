#include "bus/api/engine.h"

#include <algorithm>

#include "bus/engine/core.h"

namespace skein::bus {
namespace {
constexpr int64_t kTickMs = 100;  // the longest time between two ticks
using Phase = OwnershipProtocol::Phase;
}  // namespace

std::unique_ptr<Engine> Engine::Create(const EngineOptions& options, StatePtr state) {
  return std::make_unique<EngineCore>(options, std::move(state));
}

EngineCore::EngineCore(const EngineOptions& options, StatePtr state)
    : options_(options), random_(Mix(options.seed ^ 0x736b65696eULL)) {
  options_.node_timeout_ms = std::max<int64_t>(options_.node_timeout_ms, 1);
  if (state != nullptr) {
    persistence_.LoadState(*state);
  } else {
    own_.NewIdentity(&random_);
    if (options_.bootstrap) {
      own_.Claim(SlotSet().set());
      bootstrap_.Arm();
    }
  }
  own_.AdoptOptions(options_);
  persistence_.RefreshSelf();
}

EngineSizes EngineCore::sizes() const {
  EngineSizes s;
  s.nodes = table_.size();
  links_.AddSizes(&s);
  s.forgotten = identity_.forgotten();
  for (const auto& node : table_.all()) s.reports += node->trouble().reports.size();
  s.overrides = slots_.overrides.size();
  s.waiting = persistence_.waiting();
  s.waiting += own_.waiting() + ownership_.held() + failover_.handing_over() + quorum_.waiting() +
               lost_shards_.waiting() + set_slot_replies_.size();
  s.votes = promises_.votes() + voter_.waiting();
  s.news = records_.news();
  s.lookups = seeds_.lookups();
  s.inquiries = inquiries_.size();
  s.strangers = identity_.strangers() + seeds_.own_addresses();
  return s;
}

// Times that mean "never" must lie in the past of the first `now`, whatever it is.
void EngineCore::Begin() {
  last_tick_ms_ = now();
  persistence_.Begin();
  for (const auto& node : table_.all()) {
    table_.heard_ms(*node) = node->direct_ms = now();
    node->last_sync_ms = now() - 1000;
  }
  lease_.Begin();
  promises_.Begin();
  promises_.UnknownBefore(std::max(now(), lease_.held_until_ms()));
  confirmer_.StartSyncAt(random_.Below(kMaxNodes));  // nodes that start together ask different ones first
  elections_.Begin();
  // A restart whose own record did not change need not write before it speaks.
  if (!own_.started()) own_.ScheduleWrite();
}

void EngineCore::Step(const Event& event, Now now, Effects* effects) {
  now_ = now;
  out_.Open(effects);
  if (first_step_) {
    first_step_ = false;
    Begin();
  }
  struct Visitor {
    EngineCore* e;
    void operator()(const MessageEvent& v) { e->OnMessage(v); }
    void operator()(const TickEvent&) { e->OnTick(); }
    void operator()(const LinkUpEvent& v) { e->links_.OnLinkUp(v.link); }
    void operator()(const LinkDownEvent& v) {
      if (v.refused) return e->links_.OnRefused(v.link);
      v.self ? e->links_.ReachedSelf(v.link) : e->links_.OnLinkDown(v.link);
    }
    void operator()(const PortCheckedEvent& v) { e->quorum_.OnPortChecked(v); }
    void operator()(const OperatorEvent& v) { e->OnOperator(v); }
    void operator()(const PersistedEvent& v) { e->persistence_.OnPersisted(v.id); }
    void operator()(const PersistFailedEvent& v) { e->persistence_.OnPersistFailed(v.id, v.why); }
    void operator()(const FencedEvent& v) {
      e->ownership_.OnFenced(v.version);
      e->quorum_.OnFenced(v.version);
    }
    void operator()(const PromotedEvent& v) {
      e->promotion_.OnPromoted(v.epoch, [this](auto record) { e->persistence_.TakeDurable(std::move(record)); });
    }
    void operator()(const ResolvedEvent& v) { e->discovery_.OnResolved(v.id, v.ips); }
    void operator()(const DescribedEvent& v) { e->inquiries_.OnDescribed(v); }
    void operator()(const DataPlaneEvent& v) {
      e->data_.age_ms = v.data_age_ms;
      e->data_.age_at_ms = e->now();
      e->data_.positions = v.positions;
      if (e->data_.positions.size() > kMaxPositions) e->data_.positions.resize(kMaxPositions);
      if (v.healthy) {
        e->data_.stalled_since_ms = -1;
      } else if (e->data_.stalled_since_ms < 0) {
        e->data_.stalled_since_ms = e->now();
      }
      if (e->table_.self()->loading != v.loading) e->dirty_.urgent = e->dirty_.publish = true;
      e->table_.self()->loading = v.loading;
      e->heartbeats_.AnnounceTraits(v.traits, /*to_all=*/e->options_.unsharded);
      if (v.frozen && !e->promotion_.TakeFrozen()) e->failover_.OnFrozen();
      e->disk_failover_.OnDataPlane(v);
      e->quorum_.OnDataPlane(v);
    }
  };
  heartbeat_only_ = false;
  const auto* message = std::get_if<MessageEvent>(&event);
  promises_.BeginStep(message != nullptr && (message->message->has_ping() || message->message->has_pong()));
  std::visit(Visitor{this}, event);
  Finish();
  out_.Close();
}

void EngineCore::OnTick() {
  // What the driver was told to leave out was not missed.
  int64_t gap = now() - std::max(last_tick_ms_, std::min(calm_until_ms_, now()) - kTickMs);
  last_tick_ms_ = now();
  links_.RenewDialBudget();
  if (gap > std::max<int64_t>(1000, clock_.timeout() / 4)) heartbeats_.ExcuseSilence();
  failures_.CheckOwnHealth(gap, StalledMs());
  successors_.Tend();
  lost_shards_.Tend();
  cleanup_.Tend();
  links_.TendHandshakes();
  inquiries_.Tend();
  access_check_.Tend();
  discovery_.TendSeeds();
  heartbeats_.TendMembers();
  failures_.CheckWatched();
  failures_.SendFailed(true);
  heartbeats_.PingRound();
  confirmer_.LeaseRound();
  disk_failover_.OnTick();
  records_.RelayNews();
  scaling_.Tend();
  formation_.Tend();
  identity_.PurgeForgotten();
  promises_.Purge();
  ownership_.ExpireHeld();
  ownership_.ExpireOverrides();
  dirty_.lease |= lease_.Due();
  persistence_.OnTick();
  builder_.OnTick();
}

// What follows from a step, in the order in which one causes the next.
void EngineCore::Finish() {
  disk_failover_.UpdateFaults();
  if (failures_.TakeChange()) dirty_.publish = dirty_.check_state = true;
  if (!heartbeat_only_) protocol_.Tend(Phase::kBeforeOwners);
  for (int i = 0; dirty_.owners && i < 4; ++i) {
    ownership_.RebuildOwners();
    protocol_.Tend(Phase::kAfterOwners);
  }
  if (dirty_.publish) key_migrations_.FollowFailovers();
  identity_.TendCluster();
  bootstrap_.Tend();
  protocol_.Tend(Phase::kTransfers);
  heartbeat_only_ &= !dirty_.publish && !dirty_.check_state;
  if (!heartbeat_only_) {
    protocol_.Tend(Phase::kRole);
    failover_.Tend();
    candidacy_.Tend();
    migration_.TendMigration();
    if (electorate_.owners() <= kFewOwners || own_.record().own_electorate() || !electorate_.past().empty())
      own_electorate_.Tend();
  }
  voter_.Tend();
  persistence_.PersistIfDue();
  if (dirty_.push_own) records_.PushOwnRecord();
  if (own_.started()) heartbeats_.AnnounceLoading();
  commit_.AskForCommit();
  set_slot_replies_.Poll();
  if (dirty_.confirm_now) {
    dirty_.confirm_now = false;
    confirmer_.RenewSoon();
    confirmer_.LeaseRound();
  }
  failures_.SendReports();
  failures_.SendFailed(false);
  if (dirty_.lease) confirmer_.UpdateLease();
  promotion_.HoldForLease(failover_.freezing());
  builder_.PublishIfDue();
  out_.SendReplies();
  if (options_.leaves_out_ticks && !heartbeat_only_) calm_until_ms_ = CalmUntil();
}

// Anything that is under way makes it 0: then every tick is wanted.
int64_t EngineCore::CalmUntil() const {
  const bool busy = !pace_.Many() || !own_.started() || status_.must_sync || data_.stalled_since_ms >= 0 ||
                    !failures_.Calm() || !status_.suspects.empty() || !links_.handshakes().empty() ||
                    records_.news() != 0 || !persistence_.Calm() || builder_.pending() || !slots_.overrides.empty() ||
                    own_.slots().releasing() || formation_.spreading() || places_.waiting() || inquiries_.size() != 0 ||
                    ownership_.held() != 0 || promotion_.pending() || migration_.any_orphans() || dirty_.owners ||
                    set_slot_replies_.size() != 0 || own_.standing_down() || !status_.ok || !protocol_.Calm() ||
                    !disk_failover_.Calm() || !slots_.in_transit.empty();
  if (busy) return 0;
  // Pings are sent so often that nothing else need be earlier: members that are due, and with many voters the lease.
  if (!table_.self()->serves_keys() || electorate_.Many()) return heartbeats_.next_ping_ms();
  return std::min({heartbeats_.next_ping_ms(), confirmer_.next_round_ms(), lease_.next_look_ms()});
}

void EngineCore::OnMessage(const MessageEvent& event) {
  using Body = proto::BusMessage;
  const Body& m = *event.message;
  const bool greets = m.body_case() == Body::kHello || m.body_case() == Body::kWelcome;
  Node* const from = greets ? nullptr : links_.Sender(event.link);
  if (from == nullptr && links_.IsGone(event.link)) {
    ++stats_.late_events;
    return;
  }
  if (!own_.started()) {  // nothing may be said yet, so nothing can be answered
    if (event.link % 2 == 0) links_.Close(event.link, "starting");
    return;
  }
  if (m.body_case() == Body::kHello) return links_.OnHello(event, m.hello());
  if (m.body_case() == Body::kWelcome) return links_.OnWelcome(event, m.welcome());
  if (from == nullptr) {
    ++stats_.messages_from_strangers;
    return;
  }
  heartbeats_.Heard(from);
  switch (m.body_case()) {
    case Body::kPing:
      heartbeat_only_ = pace_.Many();
      return heartbeats_.OnPing(from, event.link, m.ping());
    case Body::kPong:
      heartbeat_only_ = pace_.Many();
      return heartbeats_.OnPong(from, event.link, m.pong());
    case Body::kRecords:
      return records_.OnRecords(from, m.records());
    case Body::kSync:
      return records_.OnSync(from, m.sync());
    case Body::kSuspicions:
      return reports_.OnSuspicions(from, m.suspicions());
    case Body::kFailed:
      return reports_.OnFailed(from, m.failed());
    case Body::kForgotten:
      return identity_.OnForgotten(from, m.forgotten());
    case Body::kFormation:
      return formation_.OnMessage(from, m.formation());
    case Body::kReplaceShard:
      return lost_shards_.OnMessage(m.replace_shard());
    case Body::kInquiry:
      heartbeat_only_ = pace_.Many();
      return inquiries_.OnInquiry(event.link, m.inquiry());
    case Body::kInquiryAnswer:
      heartbeat_only_ = pace_.Many();
      return inquiries_.OnAnswer(*from, m.inquiry_answer());
    case Body::kCatalog:
      heartbeat_only_ = pace_.Many();
      return out_.Add(CatalogEffect{from->id().Hex(), m.catalog()});
    case Body::kTimeline:
      heartbeat_only_ = pace_.Many();
      return out_.Add(TimelineEffect{from->id().Hex(), m.timeline()});
    default:
      if (!protocol_.OnMessage(from, m)) ++stats_.messages_refused;  // of a newer version: counted, otherwise ignored
  }
}

// ---- GossipHost

void EngineCore::OnRecord(const Record& record, const Node* known) {
  quorum_.OnRecord(record);
  if (known == nullptr) return;
  ownership_.OnRecord(*known, record);
  dirty_.confirm_now |=
      !right_.established() && record.id == right_.predecessor() && record.primary_id == table_.self()->id();
}

void EngineCore::OnForgotten(const Node& node) {
  own_electorate_.Remove(node.id());
  protocol_.OnForgotten(node);
}

void EngineCore::OnLeaveCluster() {
  formation_.Reset();
  protocol_.OnLeaveCluster();
  quorum_.NoteGroup();
}

uint64_t EngineCore::StalledMs() const {
  const uint64_t data_plane = disk_failover_.StalledMs();
  return data_plane != 0 ? data_plane : quorum_.StalledMs();
}

void EngineCore::FillOwnStatus(proto::View* view) const {
  view->set_version(promotion_.pending() ? own_.record().version() : table_.self()->record().version);
  view->set_decided_epoch(persistence_.DecidedEpoch());
}

// ---- OwnershipHost

void EngineCore::OnOwnersChanged() {
  commit_.FindTransferring();
  transfers_.RepeatVerdictsNow();
  own_electorate_.Count();
}

void EngineCore::OnFollow() {
  transfers_.Drop();
  candidacy_.Cancel();
}

bool EngineCore::FailoverInProgress() const {
  return promotion_.pending() || candidacy_.active() || failover_.requested();
}

void EngineCore::OnOperator(const OperatorEvent& event) {
  // A console asks often, and has a limit of its own. A relayed message waits for nothing.
  if (!std::holds_alternative<InquireCommand>(event.command) &&
      !std::holds_alternative<CatalogCommand>(event.command) &&
      !std::holds_alternative<TimelineCommand>(event.command) && sizes().waiting >= kMaxPending) {
    return out_.Fail(event.request, "ERR too many cluster commands wait for the disk or the data plane");
  }
  commands_.OnOperator(event);
}

}  // namespace skein::bus

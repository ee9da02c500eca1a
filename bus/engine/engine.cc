#include "bus/api/engine.h"

#include <algorithm>
#include <utility>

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
  s.waiting += own_.waiting() + held_.size() + quorum_.waiting() + lost_shards_.waiting() + set_slot_replies_.size();
  elections_.AddSizes(&s);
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
  elections_.Begin();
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
    void operator()(const LinkUpEvent& v) {
      e->heartbeat_only_ = e->pace_.Many();
      if (!e->seed_watch_.OnLinkUp(v.link)) e->links_.OnLinkUp(v.link);
    }
    void operator()(const LinkDownEvent& v) {
      e->seed_watch_.OnLinkDown(v.link);
      if (v.refused) return e->links_.OnRefused(v.link);
      v.self ? e->links_.ReachedSelf(v.link) : e->links_.OnLinkDown(v.link);
    }
    void operator()(const PortCheckedEvent& v) { e->quorum_.OnPortChecked(v); }
    void operator()(const OperatorEvent& v) { e->OnOperator(v); }
    void operator()(const PersistedEvent& v) { e->persistence_.OnPersisted(v.id); }
    void operator()(const PersistFailedEvent& v) { e->persistence_.OnPersistFailed(v.id, v.why); }
    void operator()(const TopologyAppliedEvent& v) {
      if (e->ownership_.OnTopologyApplied(v.version)) e->RunHeldCommands();
      e->quorum_.OnTopologyApplied(v.version);
    }
    void operator()(const PromotedEvent& v) {
      e->promotion_.OnPromoted(v.epoch, [this](auto record) { e->persistence_.TakeDurable(std::move(record)); });
    }
    void operator()(const ResolvedEvent& v) {
      if (!e->seed_watch_.OnResolved(v)) e->discovery_.OnResolved(v.id, v.ips);
    }
    void operator()(const DescribedEvent& v) { e->inquiries_.OnDescribed(v); }
    void operator()(const DataPlaneEvent& v) {
      e->data_.age_ms = v.data_age_ms;
      e->data_.age_at_ms = e->now();
      e->promotion_.watch().OnDataAge(v.data_age_ms, e->now());
      e->data_.only_disk_stalls = v.disk.only_stall;
      e->data_.unserved_keys = v.unserved_keys;
      e->data_.positions = v.positions;
      if (e->data_.positions.size() > kMaxPositions) e->data_.positions.resize(kMaxPositions);
      if (v.healthy) {
        e->data_.stalled_since_ms = -1;
      } else if (e->data_.stalled_since_ms < 0) {
        e->data_.stalled_since_ms = e->now();
      }
      e->table_.SetLoading(e->table_.self(), v.loading);
      e->pinger_.AnnounceTraits(v.traits, /*to_all=*/e->options_.unsharded);
      e->elections_.OnDataPlane(v);
      e->quorum_.OnDataPlane(v);
    }
  };
  heartbeat_only_ = false;
  const auto* message = std::get_if<MessageEvent>(&event);
  promises_.BeginStep(message != nullptr && (message->message->has_ping() || message->message->has_pong()));
  std::visit(Visitor{this}, event);
  RunPostponedCommands();
  Finish();
  out_.Close();
}

void EngineCore::OnTick() {
  // What the driver was told to leave out was not missed.
  int64_t gap = now() - std::max(last_tick_ms_, std::min(calm_until_ms_, now()) - kTickMs);
  last_tick_ms_ = now();
  links_.RenewDialBudget();
  if (gap > std::max<int64_t>(1000, clock_.timeout() / 4)) heartbeats_.ExcuseSilence();
  // A primary that waits for its election is not slow, and may be waiting until it suspects a member.
  failures_.CheckOwnHealth(gap, elections_.StalledMs());
  successors_.Tend();
  lost_shards_.Tend();
  cleanup_.Tend();
  links_.TendHandshakes();
  inquiries_.Tend();
  access_check_.Tend();
  discovery_.TendSeeds();
  seed_watch_.Tend();
  heartbeats_.TendMembers();
  failures_.CheckWatched();
  failures_.SendFailed(true);
  pinger_.PingRound();
  elections_.OnTick();
  records_.RelayNews();
  scaling_.Tend();
  formation_.Tend(MayChangeShard());
  identity_.PurgeForgotten();
  promises_.Purge();
  held_.Expire();
  ownership_.ExpireOverrides();
  key_migrations_.ReportAssignedSlots();
  dirty_.lease |= lease_.Due();
  persistence_.OnTick();
  builder_.OnTick();
}

// What follows from a step, in the order in which one causes the next.
void EngineCore::Finish() {
  elections_.UpdateDiskFaults();
  if (!heartbeat_only_) protocol_.Tend(Phase::kBeforeOwners);
  for (int i = 0; dirty_.owners && i < 4; ++i) {
    ownership_.RebuildOwners();
    protocol_.Tend(Phase::kAfterOwners);
  }
  if (dirty_.Has(Dirty::kPublish)) key_migrations_.FollowFailovers();
  identity_.TendCluster();
  formation_.NoteCompletion();
  bootstrap_.Tend();
  if (!quorum_.governed()) AdvanceTransfers();
  heartbeat_only_ &= !dirty_.Has(Dirty::kPublish) && !dirty_.check_state;
  if (!heartbeat_only_) {
    protocol_.Tend(Phase::kRole);
    elections_.AdvanceFailovers();
    migration_.TendMigration(MayChangeShard());
    elections_.ReviewElectorate();
    promotion_.watch().Observe(own_.record().primary_id().empty() ? table_.self() : own_.PrimaryIn(table_), now());
    table_.self()->stop_cause = data_.only_disk_stalls ? FailoverCause::kDisk : quorum_.StopCause();
  }
  elections_.ReviewVoteRequests();
  persistence_.PersistIfDue();
  if (dirty_.push_own) records_.PushOwnRecord();
  if (own_.started()) heartbeats_.AnnounceLoading();
  elections_.RequestCommit();
  set_slot_replies_.Poll();
  if (std::exchange(dirty_.confirm_now, false)) elections_.RequestConfirmations();
  failures_.SendReports();
  failures_.SendFailed(false);
  if (dirty_.lease) {
    ++stats_.lease_updates;
    if (const auto until = protocol_.WritableUntil(elections_.UpdateLease())) out_.Add(WritableUntilEffect{*until});
  }
  promotion_.HoldForLease(elections_.freezing());
  builder_.PublishIfDue();
  out_.SendReplies();
  if (options_.leaves_out_ticks && !heartbeat_only_) calm_until_ms_ = CalmUntil();
}

void EngineCore::AdvanceTransfers() {
  const auto result = elections_.CommitTransfers();
  if (!result.has_value()) return;
  if (result->epoch_raised) RunHeldCommands();
  elections_.AdvanceTransfers(result->committed);
}

// Anything that is under way makes it 0: then every tick is wanted.
int64_t EngineCore::CalmUntil() const {
  const bool busy = !pace_.Many() || !own_.started() || status_.must_sync || data_.stalled_since_ms >= 0 ||
                    !failures_.Calm() || !status_.suspects.empty() || !links_.handshakes().empty() ||
                    records_.news() != 0 || !persistence_.Calm() || builder_.pending() || !slots_.overrides.empty() ||
                    own_.slots().releasing() || formation_.spreading() || places_.waiting() || inquiries_.size() != 0 ||
                    held_.size() != 0 || promotion_.pending() || migration_.any_orphans() || dirty_.owners ||
                    set_slot_replies_.size() != 0 || own_.standing_down() || !status_.ok || !protocol_.Calm() ||
                    !slots_.in_transit.empty();
  if (busy) return 0;
  // Pings are sent so often that nothing else need be earlier: members that are due, and with many voters the lease.
  if (!table_.self()->serves_keys() || electorate_.Many()) return pinger_.next_ping_ms();
  return std::min({pinger_.next_ping_ms(), elections_.next_renewal_ms(), lease_.next_look_ms()});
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
  if (greets && links_.RefuseUnsupported(event, m.has_hello() ? m.hello().record() : m.welcome().record())) return;
  if (m.body_case() == Body::kHello) {
    seed_watch_.OnHello(m.hello(), event.remote_ip);
    return links_.OnHello(event, m.hello());
  }
  if (m.body_case() == Body::kWelcome) {
    if (!seed_watch_.OnWelcome(event.link, m.welcome())) links_.OnWelcome(event, m.welcome());
    return;
  }
  if (from == nullptr) {
    ++stats_.messages_from_strangers;
    return;
  }
  failures_.Heard(from);
  switch (m.body_case()) {
    case Body::kPing:
      heartbeat_only_ = pace_.Many();
      return heartbeats_.OnPing(from, event.link, m.ping());
    case Body::kPong:
      heartbeat_only_ = pace_.Many();
      return heartbeats_.OnPong(from, event.link, m.pong());
    case Body::kRecords:
      records_.OnRecords(from, m.records());
      heartbeat_only_ = pace_.Many() && !dirty_.Has(Dirty::kPublish | Dirty::kSaveNow);  // all of them were known
      return;
    case Body::kSync:
      heartbeat_only_ = pace_.Many();
      return records_.OnSync(from, m.sync());
    case Body::kSuspicions:
      reports_.OnSuspicions(from, m.suspicions());
      heartbeat_only_ = pace_.Many() && !dirty_.check_state;
      return;
    case Body::kFailed:
      reports_.OnFailed(from, m.failed());
      heartbeat_only_ = pace_.Many() && !dirty_.check_state;
      return;
    case Body::kForgotten:
      return identity_.OnForgotten(from, m.forgotten());
    case Body::kSlotsAssigned:
      if (quorum_.governed() || elections_.freezing()) return;  // CLUSTER SETSLOT would be refused too
      return key_migrations_.OnSlotsAssigned(*from, m.slots_assigned());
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

// ---- MemberEvents and OwnStatus

void EngineCore::OnRecord(const Record& record, const Node* known) {
  quorum_.OnRecord(record);
  elections_.OnRecord(record);
  if (known == nullptr) return;
  ownership_.OnRecord(*known, record);
  dirty_.confirm_now |=
      !right_.established() && record.id == right_.predecessor() && record.primary_id == table_.self()->id();
}

void EngineCore::OnRestored() {
  quorum_.OnRestored();
  elections_.readmission().OnRestored();
}

void EngineCore::OnForgotten(const Node& node) {
  elections_.RemoveVoter(node.id());
  protocol_.OnForgotten(node);
}

void EngineCore::OnLeaveCluster() {
  formation_.Reset();
  persistence_.ForgetSharedState();
  protocol_.OnLeaveCluster();
  quorum_.NoteGroup();
}

uint64_t EngineCore::StalledMs() const {
  const uint64_t data_plane = elections_.StalledMs();
  return data_plane != 0 ? data_plane : quorum_.StalledMs();
}

void EngineCore::FillOwnStatus(proto::View* view) const {
  view->set_version(promotion_.pending() ? own_.record().version() : table_.self()->record().version);
  view->set_decided_epoch(persistence_.DecidedEpoch());
  elections_.FillView(view);
}

}  // namespace skein::bus

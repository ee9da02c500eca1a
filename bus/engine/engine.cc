#include "bus/api/engine.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/engine/core.h"

namespace skein::bus {
namespace {
constexpr int64_t kGatherMembersMs = 500;
}  // namespace

std::unique_ptr<Engine> Engine::Create(const EngineOptions& options, StatePtr state) {
  return std::make_unique<EngineCore>(options, std::move(state));
}

EngineCore::EngineCore(const EngineOptions& options, StatePtr state)
    : options_(options), random_(Mix(options.seed ^ 0x736b65696eULL)) {
  options_.node_timeout_ms = std::max<int64_t>(options_.node_timeout_ms, 1);
  if (state != nullptr) {
    LoadState(*state);
  } else {
    NewIdentity();
    if (options_.bootstrap) {
      own_.claims.set();
      bootstrap_.Arm();
    }
  }
  AdoptOptions();
  RefreshSelf();
}

EngineSizes EngineCore::sizes() const {
  EngineSizes s;
  s.nodes = table_.size();
  s.handshakes = handshakes_.size();
  s.inbound = inbound_.size();
  s.outbound = outbound_.size();
  s.forgotten = forgotten_.size();
  s.gone_links = gone_links_.size();
  for (const auto& node : table_.all()) s.reports += node->trouble().reports.size();
  s.overrides = slots_.overrides.size();
  for (const auto& p : persists_) s.waiting += 1 + p.waiting.size();
  for (const auto& c : own_.closings) s.waiting += 1 + c.waiting.size();
  s.waiting +=
      own_.waiting.size() + held_.size() + failover_.handing_over() + quorum_.waiting() + lost_shards_.waiting();
  s.votes = promises_.votes() + voter_.waiting();
  s.news = news_.size();
  s.lookups = seeds_.lookups();
  s.inquiries = inquiries_.size();
  s.strangers = strangers_.size() + doubtful_.size() + departed_.size() + seeds_.own_addresses();
  return s;
}

// Times that mean "never" must lie in the past of the first `now`, whatever it is.
void EngineCore::Begin() {
  last_tick_ms_ = now();
  last_persist_ms_ = now();
  for (const auto& node : table_.all()) {
    table_.heard_ms(*node) = node->direct_ms = now();
    node->last_sync_ms = now() - 1000;
  }
  lease_.Begin();
  promises_.Begin();
  promises_.UnknownBefore(std::max(now(), lease_.held_until_ms()));
  sync_cursor_ = random_.Below(kMaxNodes);  // nodes that start together ask different ones first
  if (table_.size() > 1) {
    status_.must_sync = true;
    must_sync_since_ms_ = now();
    sync_delay_ms_ = 2000;
  }
  // A restart whose own record did not change need not write before it speaks.
  if (!own_.started()) own_.dirty = true;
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
    void operator()(const LinkUpEvent& v) { e->OnLinkUp(v.link); }
    void operator()(const LinkDownEvent& v) { v.self ? e->ReachedSelf(v.link) : e->OnLinkDown(v.link); }
    void operator()(const OperatorEvent& v) { e->OnOperator(v); }
    void operator()(const PersistedEvent& v) { e->OnPersisted(v.id); }
    void operator()(const PersistFailedEvent& v) { e->OnPersistFailed(v.id, v.why); }
    void operator()(const FencedEvent& v) {
      e->OnFenced(v.version);
      e->quorum_.OnFenced(v.version);
    }
    void operator()(const PromotedEvent& v) {
      e->promotion_.OnPromoted(v.epoch, [this](auto record) { e->TakeDurable(std::move(record)); });
    }
    void operator()(const ResolvedEvent& v) { e->OnResolved(v.id, v.ips); }
    void operator()(const DescribedEvent& v) { e->inquiries_.OnDescribed(v); }
    void operator()(const DataPlaneEvent& v) {
      e->data_.age_ms = v.data_age_ms;
      e->data_.age_at_ms = e->now();
      e->data_.positions = v.positions;
      if (e->data_.positions.size() > kMaxPositions) e->data_.positions.resize(kMaxPositions);
      if (v.healthy) {
        e->stalled_since_ms_ = -1;
      } else if (e->stalled_since_ms_ < 0) {
        e->stalled_since_ms_ = e->now();
      }
      if (e->self_->loading != v.loading) e->dirty_.urgent = e->dirty_.publish = true;
      e->self_->loading = v.loading;
      if (v.frozen && !e->promotion_.TakeFrozen()) e->failover_.OnFrozen();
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

// What follows from a step, in the order in which one causes the next.
void EngineCore::Finish() {
  if (failures_.TakeChange()) dirty_.publish = dirty_.check_state = true;
  if (!heartbeat_only_) quorum_.Tend();
  for (int i = 0; dirty_.owners && i < 4; ++i) {
    RebuildOwners();
    if (!quorum_.governed()) ResolveCollision();
  }
  TendCluster();
  bootstrap_.Tend();
  if (!quorum_.governed()) transfers_.Tend();
  heartbeat_only_ &= !dirty_.publish && !dirty_.check_state;
  if (!heartbeat_only_) {
    if (!quorum_.governed()) TendRole();
    failover_.Tend();
    candidacy_.Tend();
    TendMigration();
    if (electorate_.owners() <= kFewOwners || own_.record.own_electorate() || !electorate_.past().empty())
      own_electorate_.Tend();
  }
  voter_.Tend();
  bool idle = persists_.empty() && disk_.retry_ms == 0;
  // What is written grows with the members, so many of them that join or move are written together.
  bool gathered = !pace_.Many() || now() - last_persist_ms_ >= kGatherMembersMs;
  if (own_.dirty || (dirty_.vote && idle) || (dirty_.members && idle && gathered)) PersistNow();
  if (push_own_) PushOwnRecord();
  commit_.AskForCommit();
  if (dirty_.confirm_now) {
    dirty_.confirm_now = false;
    next_lease_ms_ = 0;
    LeaseRound();
  }
  failures_.SendReports();
  failures_.SendFailed(false);
  if (dirty_.lease) UpdateLease();
  promotion_.HoldForLease(failover_.freezing());
  // A snapshot costs its size, so in a storm of news only some are made; what this node does itself is shown at once,
  // and before the answer that tells of it.
  int64_t pause = std::min<int64_t>(500, 5 + static_cast<int64_t>(table_.size()) / 4);
  auto due = [&] { return dirty_.urgent || out_.has_replies() || now() - last_publish_ms_ >= pause; };
  publish_pending_ |= dirty_.publish;
  if (dirty_.check_state || (publish_pending_ && due()) || (dirty_.publish && !pace_.Many())) UpdateState();
  publish_pending_ |= dirty_.publish;
  dirty_.publish = false;
  if ((publish_pending_ || times_old_) && due()) Publish();
  out_.SendReplies();
  if (options_.leaves_out_ticks && !heartbeat_only_) calm_until_ms_ = CalmUntil();
}

// Anything that is under way makes it 0: then every tick is wanted.
int64_t EngineCore::CalmUntil() const {
  const bool busy = !pace_.Many() || !own_.started() || status_.must_sync || stalled_since_ms_ >= 0 ||
                    !failures_.Calm() || !suspects_.empty() || !handshakes_.empty() || !news_.empty() ||
                    voter_.waiting() != 0 || !persists_.empty() || disk_.retry_ms != 0 || dirty_.state ||
                    dirty_.members || own_.dirty || publish_pending_ || !electorate_.past().empty() ||
                    !slots_.overrides.empty() || !own_.closings.empty() || formation_.spreading() ||
                    places_.waiting() || inquiries_.size() != 0 || !held_.empty() || promotion_.pending() || orphans_ ||
                    candidacy_.active() || failover_.requested() || failover_.freezing() || failover_.handing_over() ||
                    electorate_.owners() <= kFewOwners || dirty_.owners || own_.stand_down || !status_.ok ||
                    !right_.established() || !own_.transfers.empty() || commit_.any_transferring() || quorum_.in_use();
  if (busy) return 0;
  // Pings are sent so often that nothing else need be earlier: members that are due, and with many voters the lease.
  if (!self_->owner() || electorate_.Many()) return next_ping_ms_;
  return std::min({next_ping_ms_, next_lease_ms_, lease_.next_look_ms()});
}

void EngineCore::OnMessage(const MessageEvent& event) {
  using Body = proto::BusMessage;
  const Body& m = *event.message;
  const bool greets = m.body_case() == Body::kHello || m.body_case() == Body::kWelcome;
  Node* const from = greets ? nullptr : Sender(event.link);
  if (from == nullptr && gone_links_.Has(event.link, now())) {
    ++stats_.late_events;
    return;
  }
  if (!own_.started()) {  // nothing may be said yet, so nothing can be answered
    if (event.link % 2 == 0) Close(event.link, "starting");
    return;
  }
  if (m.body_case() == Body::kHello) return OnHello(event, m.hello());
  if (m.body_case() == Body::kWelcome) return OnWelcome(event, m.welcome());
  if (from == nullptr) {
    ++stats_.messages_from_strangers;
    return;
  }
  Heard(from);
  switch (m.body_case()) {
    case Body::kPing:
      heartbeat_only_ = pace_.Many();
      return OnPing(from, event.link, m.ping());
    case Body::kPong:
      heartbeat_only_ = pace_.Many();
      return OnPong(from, event.link, m.pong());
    case Body::kRecords:
      return OnRecords(from, m.records());
    case Body::kSync:
      return OnSync(from, m.sync());
    case Body::kSuspicions:
      return OnSuspicions(from, m.suspicions());
    case Body::kFailed:
      return OnFailed(from, m.failed());
    case Body::kForgotten:
      return OnForgotten(from, m.forgotten());
    case Body::kVoteRequest:
      return voter_.OnVoteRequest(from, m.vote_request());
    case Body::kVoteReply:
      return candidacy_.OnVoteReply(from, m.vote_reply());
    case Body::kHandOver:
      if (!quorum_.governed()) failover_.OnMessage(from, m.hand_over());
      return;
    case Body::kTransferVerdict:
      if (!quorum_.governed()) transfers_.OnVerdict(m.transfer_verdict());
      return;
    case Body::kPaxos:
      return quorum_.OnMessage(*from, m.paxos());
    case Body::kResignation:
      return quorum_.OnMessage(*from, m.resignation());
    case Body::kCopyQuery:
      return quorum_.OnMessage(*from, m.copy_query());
    case Body::kCopyState:
      return quorum_.OnMessage(*from, m.copy_state());
    case Body::kRecordKept:
      from->asked_version = 0;  // see AskForCommit
      return;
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
    default:
      ++stats_.messages_refused;  // of a newer version: counted, otherwise ignored
  }
}

void EngineCore::Refuse(LinkId link, const char* why) {
  ++stats_.messages_refused;
  Close(link, why);
}

}  // namespace skein::bus

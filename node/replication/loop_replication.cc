#include "node/replication/loop_replication.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/follow/flows.h"
#include "storage/log/backlog.h"

namespace skein::node {
namespace {

// How long a stopping node goes on sending to its replicas.
constexpr int64_t kDrainMs = 1000;

}  // namespace

LoopReplication::LoopReplication(ReplicationHost* node, EventLoop* loop, ShardLocks* locks, HomeShards* home,
                                 CommitQueue* commits, CommandMeter* meter, const RoleStatus* role, LocalCopy* copy,
                                 FlowEvents* events)
    : node_(node),
      loop_(loop),
      locks_(locks),
      home_(home),
      commits_(commits),
      role_(role),
      copy_(copy),
      events_(events),
      replicated_writes_(meter),
      names_(this) {}
LoopReplication::~LoopReplication() = default;

void LoopReplication::Add(NewFlow flow, AckBoard::Seat seat, FlowSender::Counts* counts) {
  ShardHost* const host = &node_->shards().at(flow.request.shard);
  host->set_followed(true);
  delegation_.Recall();
  // The same replica again: what was there is a connection that it has lost.
  for (const auto& s : senders_) {
    if (flow.request.kind != LogsyncRequest::Kind::kAsk && s->host().index == host->index &&
        s->replica() == flow.request.replica_id) {
      s->Close("the replica has connected again");
    }
  }
  senders_.push_back(
      std::make_unique<FlowSender>(this, host, std::move(flow), std::move(seat), next_flow_id_++, counts));
  senders_.back()->Start();
  // A flow that was refused does not lower the level.
  SetLevels();
  for (ShardHost* const own : home_->hosts()) {
    if (const ShardGuard guard(locks_, own); guard) ShareUseHints(*own);
  }
}

void LoopReplication::ShareUseHints(ShardHost& host) {
  constexpr size_t kQueuedBytesOfNode = size_t{8} << 20;
  const auto takes = [&host](const auto& sender) { return &sender->host() == &host && !sender->closed(); };
  for (const std::string& batch : host.shard()->access().TakeHints(std::ranges::any_of(senders_, takes))) {
    if (host.log() == nullptr) break;
    const auto frame = std::make_shared<const std::string>(EncodeFrame(FrameType::kUseHints, batch));
    for (const auto& sender : senders_) {
      if (takes(sender)) sender->PushHints(host.log()->end(), frame, kQueuedBytesOfNode / node_->shard_count());
    }
  }
}

// An older member also counts while it is disconnected, as after a restart or a failover, so that it can return.
void LoopReplication::OnTopology(const bus::Topology& topology) {
  bus::Capabilities shared = bus::Capabilities::OfThisRelease();
  for (const bus::TopologyNode& node : topology.nodes) {
    if (node.shard_id() == topology.me().shard_id()) shared = shared.SharedWith(node.capabilities);
  }
  const uint8_t level = LevelOf(shared);
  if (std::exchange(level_read_, level) != level) SetLevels();
  AskSuccessor();
}

void LoopReplication::SetLevels() {
  if (home_->hosts().empty()) return;
  for (ShardHost* const host : home_->hosts()) {
    uint8_t level = level_read_;
    for (const auto& s : senders_) {
      if (s->host().index == host->index && !s->closed()) level = std::min(level, LevelOf(s->flow_version()));
    }
    const ShardGuard guard(locks_, host);
    reap_ = reap_ || !guard;
    if (guard) host->shard()->effect_log().set_level(level);
  }
}

FlowSender* LoopReplication::FindSender(uint64_t id) {
  for (const auto& s : senders_) {
    if (s->id() == id) return s.get();
  }
  return nullptr;
}

void LoopReplication::CloseSenders(uint32_t shard, std::string_view why) {
  for (const auto& s : senders_) {
    if (s->host().index == shard) s->Close(why);
  }
}

FlowReceiver* LoopReplication::FindReceiver(uint64_t id) {
  for (const auto& r : receivers_) {
    if (r->id() == id) return r.get();
  }
  return nullptr;
}

void LoopReplication::Send() {
  delegation_.RecallIfShared();
  for (size_t i = 0; i < senders_.size(); ++i) senders_[i]->Send();
}

void LoopReplication::OnShardReplaced(ShardHost& host) {
  exports_.OnLogReplaced();
  CloseSenders(host.index, "the log has been truncated or replaced");
  home_->OnShardReplaced(host);
  CheckWhole(host);
  events_->OnFlowChanged();
}

void LoopReplication::CheckWhole(const ShardHost& host) {
  copy_->flow_status(host.index)->whole.store(!host.loading() && node_->shards().units().CheckComplete(host.index));
}

void LoopReplication::KeepFeeding() {
  delegation_.Poll();
  for (const auto& sender : senders_) sender->Poll();
}

void LoopReplication::AskReplicas(uint32_t shard, storage::Lsn received, storage::Lsn durable) {
  if (const uint32_t home = node_->LoopOf(shard); home != index()) {
    if (!node_->shards().at(shard).followed()) return;
    return loop_->PostLater(home,
                            [=, there = &node_->flows_of(home)] { there->AskReplicas(shard, received, durable); });
  }
  for (size_t i = 0; i < senders_.size(); ++i) {
    if (senders_[i]->host().index == shard) senders_[i]->Ask(received, durable);
  }
}

void LoopReplication::AskForNew() {
  for (const auto& sender : senders_) sender->AskForNew();
}

void LoopReplication::Probe() {
  if (home_->hosts().empty()) {
    const uint32_t home = node_->LoopOf(0);
    return loop_->PostLater(home, [there = &node_->flows_of(home)] { there->Probe(); });
  }
  const uint64_t number = node_->shards().copies().lease().NextProbe(ReadBootNanos());
  for (const auto& sender : senders_) {
    if (&sender->host() == home_->hosts().front()) sender->Probe(number);
  }
}

bool LoopReplication::Drain() {
  if (drain_until_ms_ <= 0) {
    drain_until_ms_ = loop_->now_mono_ms() + kDrainMs;
    receivers_.clear();
  }
  const bool late = loop_->now_mono_ms() >= drain_until_ms_;
  bool all = true;
  for (const auto& s : senders_) {
    s->Send();
    if (s->closed()) continue;
    if (s->drained() || late) {
      s->Close("this node is shutting down");
    } else {
      all = false;
    }
  }
  return all;
}

void LoopReplication::TakeRest() {
  for (const auto& r : receivers_) r->TakeRest();
}

void LoopReplication::Follow(const std::optional<Upstream>& upstream) {
  if (upstream.has_value()) replicated_writes_.SetPrimary(upstream->host, upstream->port);
  receivers_.clear();
  inquiries_.clear();
  // Nobody is dialled any more by a node that stops.
  if (!upstream || drain_until_ms_ != 0) return;
  for (ShardHost* const host : home_->hosts()) {
    receivers_.push_back(std::make_unique<FlowReceiver>(this, host, copy_->flow_status(host->index), next_flow_id_++));
    receivers_.back()->Begin(*upstream);
  }
}

void LoopReplication::Inquire(const role::Ask& ask) {
  inquiries_.clear();
  if (drain_until_ms_ != 0) return;
  for (ShardHost* const host : home_->hosts()) {
    for (size_t peer = 0; peer < ask.peers.size(); ++peer) {
      const auto report = [this, turn = ask.turn, peer, shard = host->index](const LogsyncAnswer* a) {
        events_->OnAnswer(a == nullptr ? role::Answered{turn, peer, shard}
                                       : role::Answered{turn, peer, shard, VersionOf(a->history, a->end), a->follows,
                                                        a->snapshot_ms, a->end});
        return a != nullptr;
      };
      inquiries_.push_back(std::make_unique<FlowInquiry>(this, ask.peers[peer], host->index, report));
      inquiries_.back()->Begin();
    }
  }
}

void LoopReplication::AskSuccessor() {
  OutcomeWaits* const outcomes = &commits_->outcomes();
  const bus::TopologyNode* const node = drain_until_ms_ == 0 ? outcomes->successor() : nullptr;
  const std::optional<Upstream> successor =
      node != nullptr ? UpstreamOf(*node, config().tls_replication) : std::nullopt;
  if (std::exchange(successor_, successor) != successor) {
    successor_inquiries_.clear();
    for (uint32_t shard = 0; successor.has_value() && shard < node_->shard_count(); ++shard) {
      if (!outcomes->Awaits(shard)) continue;
      const auto report = [outcomes, shard](const LogsyncAnswer* a) {
        if (a != nullptr) outcomes->OnAnswer(shard, a->history, a->committed);
        return !outcomes->Awaits(shard);
      };
      successor_inquiries_.push_back(std::make_unique<FlowInquiry>(this, *successor, shard, report));
    }
  }
  for (const auto& inquiry : successor_inquiries_) inquiry->Tick();
}

void LoopReplication::Fetch(const role::Sources& sources) {
  std::erase_if(receivers_, [&](const auto& r) { return r->source() != sources[r->shard()]; });
  if (drain_until_ms_ != 0) return;
  for (ShardHost* const host : home_->hosts()) {
    const std::optional<role::Source>& source = sources[host->index];
    if (!source) {
      copy_->full_sync().SetContinuing(host->index, std::string());
    } else if (std::ranges::count(receivers_, host->index, &FlowReceiver::shard) == 0) {
      receivers_.push_back(
          std::make_unique<FlowReceiver>(this, host, copy_->flow_status(host->index), next_flow_id_++, source));
      receivers_.back()->Begin(source->peer);
    }
  }
}

std::vector<FlowClient> LoopReplication::Clients() const {
  std::vector<FlowClient> clients;
  for (const auto& s : senders_) {
    if (!s->closed()) clients.push_back(s->Client());
  }
  for (const auto& r : receivers_) {
    if (std::optional<FlowClient> client = r->Client()) clients.push_back(*std::move(client));
  }
  return clients;
}

void LoopReplication::CloseFlow(uint64_t client_id) {
  for (const auto& s : senders_) {
    if (!s->closed() && s->Client().id == client_id) return s->Close("CLIENT KILL");
  }
  for (const auto& r : receivers_) {
    const std::optional<FlowClient> client = r->Client();
    if (client && client->id == client_id) return r->Kill();
  }
}

void LoopReplication::OnDurable(uint32_t shard) {
  if (receivers_.empty()) loop_->Wake();  // see ExportGate::Limit
  for (const auto& r : receivers_) {
    if (r->shard() == shard) r->OnDurable();
  }
}

void LoopReplication::CallLater(uint64_t receiver) {
  if (again_.empty()) loop_->Wake();
  if (std::ranges::find(again_, receiver) == again_.end()) again_.push_back(receiver);
}

void LoopReplication::OnTurn() {
  if (!again_.empty()) {
    std::vector<uint64_t> ids;
    ids.swap(again_);
    for (const uint64_t id : ids) {
      if (FlowReceiver* const r = FindReceiver(id)) r->Resume();
    }
  }
  if (reap_) Reap();
}

void LoopReplication::OnProgress() {
  for (size_t i = 0; i < receivers_.size(); ++i) receivers_[i]->OnProgress();
}

void LoopReplication::Tick() {
  delegation_.Review(senders_);
  for (size_t i = 0; i < senders_.size(); ++i) senders_[i]->Tick();
  for (size_t i = 0; i < receivers_.size(); ++i) receivers_[i]->Tick();
  for (const auto& inquiry : inquiries_) inquiry->Tick();
  AskSuccessor();
  for (ShardHost* const host : home_->hosts()) {
    const storage::Backlog* const backlog = host->log() == nullptr ? nullptr : host->log()->backlog();
    FlowStatus& status = *copy_->flow_status(host->index);
    if (!node_->shards().units().complete(host->index)) CheckWhole(*host);
    status.keeps_backlog.store(backlog != nullptr, std::memory_order_relaxed);
    host->set_followed(has_senders());
    std::optional<storage::Lsn> replicated;
    for (const auto& s : senders_) {
      // One that keeps no log never has anything durable: there is nothing to wait for.
      if (!s->closed() && s->host().index == host->index && s->durable() != 0) {
        replicated = std::max(replicated.value_or(0), s->durable());
      }
    }
    storage::Flows* const flows = node_->data().flows();
    if (replicated != told_[host->index] && flows != nullptr && loop_->config().appendonly) {
      told_[host->index] = replicated;
      flows->SetReplicated(host->index, replicated);
    }
    if (replicated.has_value() && flows != nullptr) {
      const storage::Lsn awaited = flows->AwaitedOfReplica(host->index);
      if (awaited > *replicated) AskReplicas(host->index, 0, awaited);
    }
    status.backlog_bytes.store(backlog == nullptr ? 0 : backlog->bytes(), std::memory_order_relaxed);
  }
  if (reap_) Reap();
}

void LoopReplication::Tick(ShardHost& host) {
  if (loop_->config().access_rule().evicts_by_use) ShareUseHints(host);
  if (!home_->gate().starting) NoteOrigin(host);
}

void LoopReplication::NoteOrigin(ShardHost& host) {
  OriginBoard& origins = copy_->origins();
  const bus::Topology* const topology = home_->topology();
  origins.NoteKeys(*host.shard());
  if (topology == nullptr || !topology->me().primary || home_->gate().guard.replica) return;
  DataOrigin own{topology->me().shard_id(), topology->me().id(), node_->replication_id(), {}, loop_->now_mono_ms()};
  if (host.log() != nullptr) own.history = host.log()->history();
  origins.Set(host.index, std::move(own));
}

void LoopReplication::Reap() {
  reap_ = false;
  std::erase_if(senders_, [](const auto& s) { return s->idle(); });
  SetLevels();
  // What is lent says so when it comes back.
  for (const auto& s : senders_) reap_ = reap_ || s->closed();
}

void LoopReplication::StopStreamers() {
  if (drain_until_ms_ == 0) drain_until_ms_ = -1;  // stopping
  if (index() == 0) events_->OnStopping();
  for (const auto& r : receivers_) r->SayGoodbye();
  receivers_.clear();
  inquiries_.clear();
  successor_inquiries_.clear();
  for (const auto& s : senders_) s->EndStreamer();
}

void LoopReplication::Leave(std::string_view why) {
  delegation_.Stop();
  receivers_.clear();
  inquiries_.clear();
  again_.clear();
  for (const auto& s : senders_) {
    s->Close(why);
    s->EndStreamer();
  }
  senders_.clear();
  told_.clear();
}

void LoopReplication::Stop() {
  delegation_.Stop();
  StopStreamers();
  for (const auto& s : senders_) s->Close("this node is shutting down");
  senders_.clear();
  names_.Stop();
}

}  // namespace skein::node

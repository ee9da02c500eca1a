#include "node/server/loop_impl.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "node/api/refusals.h"
#include "node/catalog/command_wait.h"
#include "node/commands/table.h"
#include "node/log/logging.h"
#include "node/migration/migration_control.h"
#include "node/replication/replication_service.h"
#include "node/server/loop_group.h"
#include "node/server/shared_parts.h"
#include "node/server/standby_seal.h"

namespace skein::node {

LoopImpl::LoopImpl(ReplicationHost* node, SharedParts* shared, const Services& services, uint32_t index)
    : node_(node),
      services_(services),
      loop_(&shared->loops, index, this),
      outbox_(&loop_, &shared->broker),
      locks_(&loop_, &shared->shards, &outbox_),
      home_(&loop_, &locks_, this,
            {.catching_up = node->replication()->catching_up(), .replica = node->replication()->following()},
            [this] { return executor_.HasLease(); }),
      memory_(&loop_, &locks_, &home_),
      upkeep_(&loop_, &locks_, &home_,
              [this](ShardHost& host) {
                memory_.Tick(host);
                replication_.Tick(host);
                if (host.shard()->standby_positions().empty() || loop_.draining() || home_.frozen()) return;
                if (home_.LeadsShard()) DropStandbyPositionsWithoutRole(host, *node_->catalog(), loop_.now_unix_ms());
              }),
      search_(&loop_, &locks_, &home_, &shared->search),
      meter_(&loop_, &outbox_, &shared->command_logs, &shared->hot_keys, &shared->client_health, FindCommand,
             [this](uint64_t id) -> const ClientState* {
               const ClientSession* const s = connections_.Find(id);
               return s == nullptr ? nullptr : &s->st;
             }),
      executor_(&loop_, this, node, &locks_, &home_, &memory_, &meter_, {AwaitsSharedState, KnowsCurrentUsers}),
      connections_(&loop_, &shared->placement, &shared->client_memory, &dispatcher_),
      publisher_(&loop_, &outbox_, &home_, &connections_, [this] { return forwarder_.AwaitsRemoteReceivers(); }),
      replication_(node, &loop_, &locks_, &home_, &commits_, &meter_, &services.replication->role(),
                   &services.replication->copy(), services.replication),
      commits_(&loop_, node, &locks_, &home_, &connections_, &replication_, &meter_.replies(),
               [this](ClientSession& s, std::string_view error) { waits_.OnQueueEntry(s, error); }),
      deferred_(&loop_, &connections_, &commits_, &publisher_, &meter_),
      waits_(&loop_, &shared->shards, &connections_, &commits_, &deferred_, &replication_),
      survey_(&loop_, &shared->apis, &shared->placement, &locks_, &deferred_),
      blocking_(&loop_, &shared->blocking, &locks_, &home_, &executor_, &outbox_, &connections_, &deferred_),
      role_({node, &loop_, &home_, &connections_, &waits_, &blocking_}),
      sentinel_(node, this, &connections_, &role_, FindCommand),
      forwarder_({node, this, &loop_, &connections_, &meter_, &shared->broker, &shared->scripts, &shared->libraries}),
      busy_({services.shutdown, &loop_, &locks_, &connections_, &publisher_, &replication_, &commits_, &waits_,
             &blocking_, &dispatcher_, &forwarder_, &listener_}),
      scripts_({&loop_, &outbox_, &locks_, &home_, &meter_, &executor_, &connections_, &deferred_, &busy_},
               &shared->scripts, &shared->libraries, &shared->stateful_libraries),
      dispatcher_({&loop_, &outbox_, &locks_, &home_, &memory_, &meter_, &executor_, &connections_, &publisher_,
                   &commits_, &waits_, &blocking_, &scripts_, &sentinel_, &forwarder_}),
      migration_({node, &loop_, &locks_, &home_, &memory_, &executor_, &commits_, &deferred_, &scripts_},
                 &services.migrations->loops(), std::bind_front(&MigrationControl::SaveLostKeys, services.migrations)),
      tick_(&loop_, [this] { Tick(); }) {
  shared->apis.Register(index, this);
  services.migrations->loops().Register(index, &migration_);
  executor_.Reset();
}

LoopImpl::~LoopImpl() {
  if (loop_.finished()) return;
  home_.WithLocks([this] { Stop(); });
  loop_.Finish();
}

void LoopImpl::Listen(const ListenSockets& sockets, DescriptorBudget* budget) {
  if (loop_.draining() || loop_.stopped()) return;
  if (!listener_.has_value()) {
    listener_.emplace(
        &loop_, &connections_.placement(), budget, [this] { return node_->credentials().tls(); },
        [this] { return node_->topology(); });
  }
  listener_->SetSockets(sockets);
}

void LoopImpl::OnConfig() {
  if (loop_.stopped()) return;
  for (ShardHost* host : locks_.held()) host->Configure(config(), loop_.config_version());
  waits_.FailIfLogIsOff();
  commits_.Configure();
  executor_.set_gating(commits_.gating());
  waits_.ResumeIfLogged();
  meter_.Configure();
  scripts_.Configure(config());
  tick_.Repeat(1000 / std::max<uint32_t>(1, config().hz));
  if (connections_.CloseIfPlainPortHasClosed()) ClosePlainFlows();
}

void LoopImpl::ClosePlainFlows() {
  // A command may be running now, and may hold the locks that closing a flow needs.
  const auto close_flows = [this, tls_port = ":" + std::to_string(config().tls_port)] {
    for (const FlowClient& flow : node_->replication()->Flows(*this)) {
      // The address of a Unix socket has the port 0.
      if (flow.to_replica && !flow.laddr.ends_with(tls_port) && !flow.laddr.ends_with(":0"))
        node_->replication()->CloseFlow(*this, flow.id);
    }
  };
  loop_.Post(close_flows, MessageKind::kControl);
}

void LoopImpl::OnGateChanged(const bus::Topology* before) {
  if (index() == 0) SetLogRole(is_primary());
  if (topology() != before) {
    commits_.OnTopology(*topology());
    replication_.OnTopology(*topology());
    const bus::QuorumStatus& quorum = topology()->quorum;
    if (quorum.governed != (before != nullptr && before->quorum.governed) ||
        (before != nullptr && quorum.copy_kind != before->quorum.copy_kind)) {
      OnConfig();
    }
    publisher_.DropForeignChannels();
    forwarder_.OnTopology();
  }
  for (ShardHost* const host : home_.hosts()) {
    if (!loop_.draining()) SealStandbyPositions(*host, *node_->catalog(), loop_.now_unix_ms());
  }
  migration_.OnGateChanged(before);
  blocking_.Review();
  role_.Update();
  sentinel_.PublishEvents();
}

void LoopImpl::ResetStats() {
  stats().ResetCounters();
  sampler_.Reset();
  meter_.ResetStats();
}

void LoopImpl::ForEachSession(const std::function<void(Session&)>& fn) {
  for (ClientSession* s : connections_.sessions()) {
    if (s->st.close_now || (s->relay != nullptr && s->relay->hidden())) continue;
    fn(*s);
    if (s->st.close_now) connections_.CloseLater(*s);
  }
}

Session* LoopImpl::FindSession(uint64_t client_id) {
  ClientSession* const s = connections_.Find(client_id);
  return s == nullptr || s->st.close_now || s->is_link() ? nullptr : s;
}

bool LoopImpl::Unblock(uint64_t client_id, bool with_error) {
  ClientSession* const s = connections_.Find(client_id);
  if (s != nullptr && s->st.proxied) return s->relay != nullptr && s->relay->Unblock(with_error);
  if (s == nullptr || (s->wait == nullptr && s->block == nullptr)) return false;
  if (s->block != nullptr && !s->block->probe->Cancel()) return false;
  const std::string_view why = with_error ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : "";
  s->wait != nullptr ? waits_.Finish(*s, why) : blocking_.Cancel(*s, why);
  return true;
}

void LoopImpl::CountToGiveAway(uint16_t slot, SlotCounted counted) {
  services_.loops->Post(locks_.shards().OfSlot(slot).home, [slot, counted = std::move(counted)](LoopImpl& loop) {
    loop.home().CountAndHold(slot, counted);
  });
}

bool LoopImpl::LeaveShards() {
  commits_.ReleaseHeld();
  commits_.ReleaseDurable();
  // The log has been closed: what is not durable now will not be.
  commits_.FailAllShards(kReshaping);
  waits_.FinishAll();
  blocking_.GiveUpAll();
  return !connections_.io().has_touched();
}

void LoopImpl::TakeShards() {
  locks_.Reset();
  home_.Reset();
  executor_.Reset();
  commits_.Reset();
  migration_.Reset();
  OnConfig();
  home_.WithLocks([this] {
    for (ShardHost* host : home_.hosts()) MemoryLimit::Publish(*host);
  });
  loop_.NotifyProgress();
}

void LoopImpl::BeginDrain() {
  if (loop_.draining()) return;
  loop_.BeginDrain();
  if (listener_.has_value()) listener_->Stop();
  replication_.Follow(std::nullopt);
  for (ClientSession* s : std::vector<ClientSession*>(connections_.sessions())) {
    if (s->is_link()) continue;  // see Forwarder::Drain
    s->ConsumeQuery(s->query_buffer_used());
    s->stop_reading = true;
    s->st.close_after_reply = true;
    if (s->wait != nullptr) waits_.Finish(*s, {});
    if (s->block != nullptr || (s->st.proxied && s->st.blocked)) {
      connections_.Close(*s);
      continue;
    }
    if (s->park != Park::kDeferred) s->park = Park::kNo;
    connections_.io().Touch(*s);
  }
}

void LoopImpl::Stop() {
  if (loop_.stopped()) return;
  if (listener_.has_value()) listener_->Stop();
  connections_.CloseAll();
  forwarder_.Stop();
  replication_.Stop();
  migration_.migrator().Stop();
  upkeep_.Stop();
  loop_.Stop();
}

}  // namespace skein::node

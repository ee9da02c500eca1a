// The order of what a loop does in each turn, and at each tick.
#include "node/commands/server/memory_peak.h"
#include "node/replication/replication_service.h"
#include "node/server/balancing.h"
#include "node/server/loop_group.h"
#include "node/server/loop_impl.h"

namespace skein::node {

void LoopImpl::OnThreadStart() {
  if (config().io_uring) connections_.io().OpenRing();
}

void LoopImpl::OnProgress() {
  locks_.BeginRetries();
  commits_.CheckLogs();
  commits_.ReleaseDurable();
  replication_.OnProgress();
  upkeep_.OnProgress();
  connections_.OnProgress();
}

void LoopImpl::AfterEvents() {
  commits_.waits().Withdraw();
  if (commits_.has_acks()) waits_.CheckAcks();
  connections_.io().ServeReadable();
  connections_.secure().Serve();
  replication_.OnTurn();
  memory_.OnTurn();
  EndOfBatch();
}

void LoopImpl::EndOfBatch() {
  blocking_.ServeHomeShards();
  deferred_.CompleteEarly();
  connections_.ResumeSessions();
  // Clients that have waited for a long script run before the next request is read, which may be another one.
  if (busy_.TakeServed()) [[unlikely]] {
    connections_.OnProgress();
    connections_.ResumeSessions();
  }
  migration_.Advance();
  locks_.RunTasks();
  publisher_.Deliver();
  connections_.FlushPending();
  forwarder_.Advance();
  publisher_.SendToPeers();
  loop_.FlushWakes();
}

bool LoopImpl::EndOfTurn() {
  const auto send = [this] {
    if (commits_.TakeProbeRequest()) replication_.Probe();
    if (!replication_.has_senders()) return;
    if (commits_.awaits_replicas()) replication_.AskForNew();
    replication_.Send();
  };
  // Replicas normally get only what a restart of this node would find. A governed primary must be elected again after a
  // restart, so it sends first, and all copies write their logs at the same time.
  const bool sends_first = !loop_.stopped() && home_.routing().governs();
  if (sends_first) {
    replication_.delegation().Send(locks_.HomesToWake());
    send();
  }
  if (!locks_.WriteLogs(sends_first)) return false;
  if (loop_.stopped()) return true;
  if (!sends_first) send();
  commits_.ReleaseHeld();
  forwarder_.Flush();
  if (loop_.draining()) CheckDrained();
  upkeep_.EndOfTurn(connections_.io().TakeWorked());
  locks_.EndRetries();
  return true;
}

void LoopImpl::BeforeWait() {
  if (commits_.waits().worth_a_look()) {
    // Released clients may run commands, which may wait in their turn.
    constexpr int kPasses = 2;
    for (int pass = 0; pass < kPasses && commits_.ReleaseDurable(); ++pass) EndOfBatch();
    if (!commits_.Announce()) loop_.Wake();
  }
  search_.BeforeWait();
  loop_.FlushWakes();
  if (locks_.has_unwritten() || commits_.has_held() || commits_.has_acks() || connections_.has_work() ||
      publisher_.has_work() || forwarder_.has_work()) {
    return loop_.Wake();
  }
  loop_.BeginIdle();
}

void LoopImpl::Tick() {
  loop_.Heartbeat();
  loop_.RefineClock();
  meter_.Configure();
  connections_.Tick();
  sampler_.Tick();
  meter_.hot_keys().Tick();
  meter_.replies().Flush();
  TrackPeakMemory(now_mono_ms());
  scripts_.Tick();
  memory_.Tick();
  home_.Tick();
  const bool leads = index() == 0 && !home_.gate().starting;
  if (leads && !loop_.draining() && node_->bus() != nullptr && !node_->stopping()) {
    services_.balancing->Tick(services_.replication->data_age_ms() >= 0, services_.replication->copy().linked());
  }
  // A log that has failed or recovered is noticed even if its writer does not say so.
  OnProgress();
  commits_.Tick();
  role_.Update();
  publisher_.Tick();
  forwarder_.Tick();
  sentinel_.PublishEvents();
  replication_.Tick();
  if (leads) services_.replication->Tick();
  upkeep_.Tick();
  search_.Tick();
}

void LoopImpl::CheckDrained() {
  forwarder_.Drain();
  if (drained() || !connections_.sessions().empty()) return;
  if (drain_.exchange(Drain::kClientsGone) == Drain::kNo) loop_.loops().Wake(~LoopSet{0});
  // Clients of other loops may still be waiting for this loop's replicas.
  for (uint32_t i = 0; i < loop_.loops().count(); ++i) {
    if (connections_.placement().count(i) != 0) return;
  }
  if (!replication_.Drain()) return;
  drain_.store(Drain::kDone, std::memory_order_release);
  services_.loops->OnDrained();
}

}  // namespace skein::node

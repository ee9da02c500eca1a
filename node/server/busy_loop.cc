#include "node/server/busy_loop.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>

#include "glog/logging.h"
#include "node/forward/forwarder.h"
#include "node/server/shutdown_coordinator.h"

namespace skein::node {

void BusyLoop::ServeOnce(uint64_t client, absl::FunctionRef<bool()> go_on) {
  served_ = true;
  Connections& connections = *parts_.connections;
  const ShardLocks::Suspension locks(parts_.locks);
  const Dispatcher::Suspension batch(parts_.dispatcher);
  const SessionIo::Suspension io(&connections.io(), connections.Find(client));

  if (std::optional<Listener>& listener = *parts_.listener; listener.has_value()) listener->Accept();
  parts_.forwarder->NoteAlive();
  parts_.loop->RunImmediateMessages();
  connections.io().PollNow(go_on);
  connections.secure().Serve();
  // Whoever has killed the script is served after its end, so that nothing behind that command is refused.
  if (!go_on()) return parts_.loop->FlushWakes();
  if (parts_.loop->TakeProgress() || parts_.locks->waiting()) {
    parts_.locks->BeginRetries();
    parts_.commits->CheckLogs();
    connections.OnProgress();
  }
  parts_.blocking->deadlines().Expire();
  parts_.waits->deadlines().Expire();
  connections.ResumeSessions();
  parts_.locks->RunTasks();
  parts_.forwarder->Advance();
  SendReplies();
  parts_.locks->EndRetries();
  connections.MoveScriptWaiters();
  parts_.loop->FlushWakes();
}

void BusyLoop::SendReplies() {
  CommitQueue& commits = *parts_.commits;
  parts_.locks->WriteLogs();
  if (commits.awaits_replicas()) parts_.replication->AskForNew();
  if (commits.TakeProbeRequest()) parts_.replication->Probe();
  parts_.replication->KeepFeeding();
  if (commits.has_acks()) parts_.waits->CheckAcks();
  commits.ReleaseHeld();
  commits.ReleaseDurable();
  parts_.publisher->Deliver();
  parts_.publisher->SendToPeers();
  parts_.connections->FlushPending();
  parts_.forwarder->Flush();
}

bool BusyLoop::stopping() const { return parts_.shutdown->stopping(); }

bool BusyLoop::abandons_scripts() const { return parts_.shutdown->abandons_scripts(); }

// Half of a script is in memory, and cannot be taken back. Its record stays open, so it is in no file and on no
// replica.
void BusyLoop::EndProcess() {
  constexpr std::chrono::microseconds kLook(20);
  LOG(WARNING) << "stopping while a script is running: its writes are discarded";
  parts_.locks->WriteLogs();
  const int64_t deadline = ReadMonoMs() + int64_t{std::max(1u, parts_.loop->config().shutdown_timeout)} * 1000;
  bool synced = true;
  for (const ShardHost* host : parts_.locks->shards().hosts()) {
    if (!parts_.commits->logged()) break;
    storage::Log& log = *host->last_log();
    const storage::Lsn end = host->end();
    log.AskSync(end);
    while (log.durable() < end && ReadMonoMs() < deadline) std::this_thread::sleep_for(kLook);
    synced = synced && log.durable() >= end;
  }
  LOG_IF(ERROR, !synced) << "the logs were not synced within shutdown-timeout";
  google::FlushLogFiles(google::GLOG_INFO);
  std::quick_exit(synced ? 0 : 1);
}

}  // namespace skein::node

// The implementation of a loop. Its methods stand in files by idea, which README.md lists and comments here name; parts
// with a state of their own are classes.
#ifndef SKEIN_NODE_SERVER_LOOP_IMPL_H_
#define SKEIN_NODE_SERVER_LOOP_IMPL_H_

#include <uv.h>

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/api/loop.h"
#include "node/api/refusals.h"
#include "node/api/slot_stats.h"
#include "node/dispatch/blocking.h"
#include "node/dispatch/outbox.h"
#include "node/dispatch/prepared.h"
#include "node/migration/migrator.h"
#include "node/migration/slot_sweeper.h"
#include "node/net/client_session.h"
#include "node/net/secure_sessions.h"
#include "node/net/session_limits.h"
#include "node/net/socket_batch.h"
#include "node/net/warm_buffers.h"
#include "node/replies/publisher.h"
#include "node/resp/resp.h"
#include "node/runtime/gathering.h"
#include "node/runtime/loop_threads.h"
#include "node/runtime/mailbox.h"
#include "node/shards/log_waits.h"
#include "node/shards/memory_share.h"
#include "node/shards/replica_commit.h"
#include "node/shards/role_guard.h"
#include "node/shards/routing.h"
#include "node/shards/shard_host.h"
#include "node/shards/shard_work.h"
#include "node/shards/watched_keys.h"
#include "node/shards/write_holds.h"
#include "node/stats/command_infos.h"
#include "node/util/loop_clock.h"

namespace skein::node {

class NodeImpl;
class Listener;
class LoopReplication;
class LoopScripts;
class ScriptRun;
class SnapshotSlicer;
struct NewFlow;

class LoopImpl final : public Loop, public LoopClock {
 public:
  LoopImpl(NodeImpl* node, uint32_t index);
  ~LoopImpl() override;

  // ---- Before the thread starts
  void Host(storage::Shard* shard);
  void Listen(std::unique_ptr<Listener> listener);
  void Start();

  // ---- One thread, about ten times a second: see LoopThreads::Relieve
  void Relieve();

  // ---- Any thread
  Mailbox& mailbox() { return mailbox_; }
  void OnProgress();
  // What stands before `lsn` in the shard's log is durable, or in the kernel, which the log says already. Wakes the
  // loop if it sleeps, and something on it waits for that.
  void OnDurable(uint32_t shard, storage::Lsn lsn) {
    if (waits_.OnDurable(shard, lsn)) mailbox_.Wake();
  }
  void OnWritten(uint32_t shard, storage::Lsn lsn) {
    if (waits_.OnWritten(shard, lsn)) mailbox_.Wake();
  }
  // A session is on its way here (counted at once, so that the next one goes elsewhere).
  void Expect() { session_count_.fetch_add(1, std::memory_order_relaxed); }
  uint32_t node_shard_count() const { return static_cast<uint32_t>(hosts_.size()); }
  uint32_t session_count() const { return session_count_.load(std::memory_order_relaxed); }
  int64_t alive_ms() const { return alive_ms_.load(std::memory_order_relaxed); }  // CLOCK_MONOTONIC, of its last tick
  storage::Lsn ShardEnd(uint32_t shard) const { return hosts_[shard]->end.load(std::memory_order_relaxed); }
  // Set once the drain that BeginDrain asked for has ended.
  bool drained() const { return drained_.load(std::memory_order_acquire); }
  void Join() { threads_.Join(); }

  // ---- The loop's thread
  static LoopImpl* Current();
  uint32_t index() const override { return index_; }
  const Config& config() const override { return *config_; }
  const bus::Topology* topology() const override { return routing_.topology(); }
  const bus::TopologyPtr& topology_ptr() const { return routing_.topology_ptr(); }
  int64_t now_mono_ms() const override { return mono_ms_; }
  int64_t now_unix_ms() const override { return unix_ms_; }
  LoopStats& stats() override { return stats_; }
  PauseState& pause() override { return pause_; }
  SlowLog& slowlog() override { return slowlog_; }
  LatencyMonitor& latency_monitor() override { return latency_monitor_; }
  const SlotStats* slot_stats() const override { return slot_stats_.get(); }
  double NanosOf(uint64_t cycles) const override { return rate_.Nanos(cycles); }
  void ForEachCommandStats(const std::function<void(const CommandStats&)>& fn) override;
  const ErrorStats& error_stats() const override { return error_stats_; }
  void ForEachSession(const std::function<void(Session&)>& fn) override;
  Session* FindSession(uint64_t client_id) override { return Find(client_id); }
  bool is_primary() const override { return routing_.is_primary() && !guard_.replica; }
  void Wait(Call& call, const WaitFor& what) override;
  bool Unblock(uint64_t client_id, bool with_error) override;
  void Migrate(Call& call) override { migrator_.Begin(call); }
  size_t migrate_cached_sockets() const override { return migrator_.cached_links(); }
  void CountToGiveAway(uint16_t slot, SlotCounted counted) override { holds_.CountAndHold(slot, std::move(counted)); }
  void ForEachShard(const std::function<void(storage::Shard&)>& fn) override;
  void Subscribe(Session& s, SubscriptionKind kind, Args names) override { publisher_.Subscribe(s, kind, names); }
  void Unsubscribe(Session& s, SubscriptionKind kind, Args names) override { publisher_.Unsubscribe(s, kind, names); }
  void UnsubscribeAll(Session& s) override { publisher_.UnsubscribeAll(s); }
  bool ServesChannels(uint16_t slot, const Caller& caller, ReplyWriter* reply) const override;
  void Publish(Call& call, bool sharded) override { publisher_.Publish(call, sharded); }
  void RunTransaction(Call& call) override;
  void DiscardTransaction(Session& session) override { DropTransaction(static_cast<ClientSession&>(session)); }
  const Registry& subscriptions() const override { return publisher_.subscriptions(); }
  uint64_t published_dropped() const override { return publisher_.dropped(); }
  WatchFigures watched() const override;
  void SetMonitor(Session& session, bool monitors) override;
  Scripts& scripts() override;
  const char* busy() const override { return busy_; }

  NodeImpl& node() { return *node_; }
  uv_loop_t* uv() { return &uv_; }
  ClientSession* Find(uint64_t id);
  MemoryShare& memory() { return memory_; }
  WriteHolds& holds() { return holds_; }
  SessionLimits& limits() { return limits_; }
  Publisher& publisher() { return publisher_; }
  Blocking& blocking() { return blocking_; }
  SecureSessions& secure_sessions() { return secure_; }
  bool starting() const { return starting_; }  // the node is reading its data set
  WarmBuffers& warm_buffers() { return warm_buffers_; }
  int64_t idle_ms() const { return worked_ ? 0 : mono_ms_ - worked_ms_; }  // since it has run a command
  const RoleGuard& guard() const { return guard_; }
  ScriptRun& script();  // that runs

  // loop_impl.cc
  // `tls`: it speaks TLS; null: it does not. `denial`: what it is told instead of being served; empty: it is welcome.
  void Adopt(int fd, Admission admission, std::string addr, std::string laddr, bus::TlsContextPtr tls = nullptr,
             std::string_view denial = {}, bool own = false);
  void ApplyConfig(ConfigPtr config);
  void ApplyTopology(bus::TopologyPtr topology);
  void ResetStats();
  void BeginDrain();
  void Stop();

  // session_io.cc
  void OnReadable(ClientSession& s);
  // It can be read from: now, or together with others before the event loop's turn ends.
  void NoteReadable(ClientSession& s);
  // Sends, closes if that is due, keeps the output limits, arms the descriptor.
  void Flush(ClientSession& s);
  void CloseSession(ClientSession& s);
  void CloseLater(ClientSession& s);
  // Goes on with what a parked session has left.
  void Resume(ClientSession& s);
  void ParkSession(ClientSession& s, Park why);
  // What a write must wait for has changed.
  void ApplyGating();
  // Resumes the session at the end of the batch (not inside its own call stack).
  void CallLater(ClientSession& s) { resume_later_.Push(s.st.id); }
  // Appends to what the session gets, outside of any reply.
  void PushTo(ClientSession& s, std::string_view bytes);

  // handover.cc
  void RunBatch(std::unique_ptr<HandoverBatch> batch);
  void TakeBack(std::unique_ptr<HandoverBatch> batch);
  // The batch is held up by a script of this client: what it has of others goes back without it.
  void AnswerOthers(HandoverBatch& batch, uint64_t client);

  // commit.cc
  // Whether a write may start on the shard: not after a failed background save (stop-writes-on-bgsave-error), and if
  // log and snapshot have room.
  absl::Status MayWrite(const ShardHost& host) const;
  void RegisterGate(ClientSession& s);
  void OnLogProgress();
  // How far the shard's log has come for replies: into the kernel, or onto the disk or to a replica if write-commit
  // says so.
  storage::Lsn Committed(uint32_t shard, const storage::Log& log) const {
    const storage::Lsn here = for_disk_ ? log.durable() : log.written();
    return for_replica_ ? Confirmed(shard, here) : here;
  }
  storage::Lsn Confirmed(uint32_t shard, storage::Lsn here) const;
  ReplicaCommit::Rules CommitRules() const;
  // Whether replies to writes need min-replicas-to-write replicas, and whether these have the log up to `lsn`.
  bool counts_replicas() const { return for_replica_ && config_->min_replicas_to_write != 0; }
  bool EnoughReplicasHave(uint32_t shard, storage::Lsn lsn) const;
  // This node has become a primary: no reply waits for replicas to confirm what it already has.
  void ConfirmExistingData();
  // Replies that wait for replicas get the error `why`.
  void FailUnconfirmed(std::string_view why);
  // The session's last replies wait for their commit point, perhaps only until the logs are written after this turn.
  void HoldBack(ClientSession& s);
  // Lets go what its log has reached; false if there was nothing to let go.
  bool ReleaseDurable();
  // Replies that wait for this shard get `why`, now and until `why` is empty.
  void FailShard(uint32_t shard, const std::string& why);
  void FailReplies(uint32_t shard, LogWaits::Queue replies);
  const std::string& shard_failure(uint32_t shard) const { return failures_[shard]; }
  storage::Log* log(uint32_t shard) const;
  LogWaits& waits() { return waits_; }
  // wait.cc
  // Any thread: a replica has acknowledged something. Wakes the loop if anything on it waits for that.
  void OnAcks();
  // Answers those who have waited for what replicas have acknowledged by now.
  void CheckAckWaits();

  // role.cc
  LoopReplication& replication() { return *replication_; }
  ShardHost* host(uint32_t shard) { return hosts_[shard].get(); }
  const std::vector<ShardHost*>& own_hosts() const { return own_hosts_; }
  void ApplyGuard(const RoleGuard& guard);
  // Nothing is appended until then (CLOCK_MONOTONIC), whatever clients ask; 0: no longer.
  void Freeze(int64_t until_mono_ms);
  // Takes the session's connection away from it, which ends without a word.
  NewFlow Detach(ClientSession& s);
  // The logs of this loop's shards take records from others, or no longer.
  void FollowLogs(bool yes);
  void KeepBacklogs(bool yes);
  // Begins one in the log of each shard of this loop, 0: with the epoch behind its last; where each record ends.
  // `error` is set if a shard may not.
  std::vector<std::pair<uint32_t, storage::Lsn>> BeginReigns(uint64_t epoch, std::string* error);
  // Its content is being replaced, or has been.
  void OnShardReplaced(ShardHost& host);
  // Whether replies and promises rely on what its logs say to be durable: not while bases are being written.
  bool logged() const { return logged_; }
  void KickLogs();

  // rehost.cc
  // Nothing is appended any more, and the log has been closed: what waits for the shards is answered. False: something
  // is still under way.
  bool LeaveShards();
  // The node has other shards. All loops stand still until each has done this.
  void TakeShards();
  // The node has its data and its place in the cluster: clients are served.
  void Serve();

  // deferred.cc
  uint64_t DeferReply(ClientSession& s);
  void CompleteDeferred(uint64_t session_id, uint64_t ticket,
                        const std::function<void(ClientSession&, ReplyWriter&)>& write);
  // `part` on each shard of this loop, inside a bracket of its own.
  void RunOnShards(const ShardTask& part, bool write, std::vector<ShardPart>* out);
  void AddBarriers(ClientSession& s, size_t begin, const std::vector<ShardPart>& parts);

 private:
  friend class DebugSession;
  friend class LongScript;
  friend class ScriptRun;
  friend class Blocking;
  friend class ClientSession;
  friend class Migrator;
  enum class Outcome : uint8_t { kDone, kAgain, kStop };

  // loop_impl.cc
  // Runs the loop on this thread. False: the thread has been relieved, and the loop is another's.
  bool Run();
  void CloseUv();
  void OnMailbox();
  void OnCheck();
  void OnPrepare();
  // Waits for more clients, if that pays.
  void Gather();
  // After each turn of the event loop, and outside of it: what has been appended is written, and what waited for no
  // more than that goes out. False: this thread has been relieved, and the loop is another's.
  bool EndOfTurn();
  void OnTick();
  void OnPauseTimer();
  void OnExpireTimer();
  void EndOfBatch();
  // Its parts that touch data through the executor alone, so they may run in the middle of a script.
  void ResumeSessions();
  void SendGathered();
  bool WriteLogs();
  void AppendTimes();
  void ExpireSlice();
  void ScanSessions();
  void SetSlowCycles();
  void NoteCycles(LatencyEvent event, uint64_t cycles);  // count.cc; for the latency monitor
  void CheckDrained();
  template <void (LoopImpl::*F)(), typename H>
  static void Call_(H* handle) {
    (static_cast<LoopImpl*>(handle->data)->*F)();
  }

  // session_io.cc
  void Process(ClientSession& s, char* data, size_t size, bool own);
  // What a read of `n` bytes (or a negative errno) has put behind the `have` bytes of `data`.
  void TakeInput(ClientSession& s, char* data, size_t have, ssize_t n, bool own);
  // The parts of Flush. False: the session has been closed, as too much waits.
  bool KeepsOutputLimit(ClientSession& s);
  void AfterSend(ClientSession& s);
  static void TakePushes(ClientSession& s);
  // Flush, unless the end of the turn does it, or FlushAnswered: then more leaves with one call.
  void FlushUnlessHeld(ClientSession& s);

  // session_batch.cc
  // Once, on the loop's own thread.
  void OpenSockets();
  bool ReadsAlone(const ClientSession& s) const;
  void ServeReadable();
  // Executes what that has read, as far as it has not been.
  void TakeReads();
  void FlushSoon(ClientSession& s);
  // Flush for all that FlushSoon has been called for.
  void FlushAnswered();
  // Whether the command may keep finished replies waiting for long.
  bool MayTakeLong(const Prepared& p) const;

  // dispatch.cc
  // Executes what is there; returns how many bytes are done with.
  size_t Execute(ClientSession& s, char* data, size_t size);
  void Prepare(ClientSession& s, Args argv, Prepared* p);
  // Fetches what the first `n` of the batch will touch: one stage over all of them before the next.
  void PrefetchBatch(const ClientSession& s, size_t n);
  Outcome ExecuteOne(ClientSession& s, Prepared& p);
  // Without its short cut for a plain command on a shard of this loop.
  Outcome ExecuteAny(ClientSession& s, Prepared& p, Args argv);
  Outcome ExecuteSession(ClientSession& s, Prepared& p, Args argv);
  Outcome ExecuteAllShards(ClientSession& s, Prepared& p, Args argv);
  Outcome ExecuteHere(ClientSession& s, Prepared& p, Args argv);
  void ProtocolError(ClientSession& s, const std::string& text);
  void Reject(ClientSession& s, Prepared& p, const std::function<void(ReplyWriter&)>& write);
  // The same before the command has been looked at: EXEC then discards its transaction.
  void RejectEarly(ClientSession& s, Prepared& p, const std::function<void(ReplyWriter&)>& write);
  // Book-keeping after a reply has been written into `buffer` from `start` on.
  // `info` null: the command is unknown. `executed` false: it was refused before it started.
  void Finish(ClientSession& s, CommandInfo* info, bool executed, Buffer* buffer, size_t start, ClientReplyMode before);
  void CountError(std::string_view reply);
  // The commands [begin, end) of the batch have taken `cycles` together.
  void CountTime(const ClientSession& s, size_t begin, size_t end, uint64_t cycles);
  // The same of one command of a transaction or a script, which has run from `began` (ReadCycles) until now.
  void CountInside(CommandInfo& info, Args argv, uint64_t client, uint64_t began);
  // It has taken slow_cycles_: for the slow log, for the latency monitor, or for both.
  void LogSlow(const CommandSpec& spec, Args argv, const std::string& addr, const std::string& name, uint64_t cycles);
  Caller CallerOf(const ClientSession& s) const;
  // Without shard or session.
  Call CallOf(const CommandSpec& spec, Args argv, ReplyWriter* reply, const Caller& caller);
  static ShardWork WorkOf(const Caller& caller, const Prepared& p, Args argv);
  bool PausedFor(const CommandSpec& spec) const;
  // For what is not handed over with others: parks the session while earlier replies are outstanding, or it is paused.
  bool MustPark(ClientSession& s, const CommandSpec& judged_as);
  // Whether there is no memory for what the command may need. `host`: where it runs; null: it is not known yet.
  bool OverMemory(const CommandSpec& spec, const ShardHost* host) {
    return config_->maxmemory != 0 && (spec.flags & kFlagDenyOom) != 0 && !memory_.HasRoom(host);
  }
  bool WritableNow();

  // Refuses what cannot run whatever the state of things is; false: it can.
  bool RejectUnprepared(ClientSession& s, Prepared& p, Args argv);

  // scripting/loop_scripts.cc
  Outcome ExecuteScript(ClientSession& s, Prepared& p, Args argv);
  // Finds the shard of a script that declares no keys. False: it has needed none, and has been answered.
  bool PlaceScript(ClientSession& s, Prepared& p, Args argv);

  // transaction.cc
  Outcome ExecuteTransactionWord(ClientSession& s, Prepared& p, Args argv);
  Outcome Queue(ClientSession& s, Prepared& p, Args argv);
  Outcome Exec(ClientSession& s, Prepared& p);
  Outcome Watch(ClientSession& s, Prepared& p, Args argv);
  // Forgets what the session has queued, and what it watches.
  void DropTransaction(ClientSession& s);
  // What the client watches in this slot.
  void ForgetWatched(uint16_t slot, uint64_t client);
  // The shard of this slot, if it is this loop's: what loops send each other may arrive after the shards have changed.
  ShardHost* HostOf(uint16_t slot) const { return hosts_[slot % hosts_.size()].get(); }
  // playlist.cc
  // The unit `exec` first, then the playlist.
  Outcome ExecInParts(ClientSession& s, Prepared& q, Args exec, std::vector<bool> in_unit);
  // The unit has run. False: it was refused, or something has changed, and that has been answered.
  bool BeginPlaying(ClientSession& s, const ShardDone& done, std::string reply, Overflow overflow);
  // Goes on with the playlist; false: it is not at its end.
  bool Play(ClientSession& s);
  // A reply that belongs to no command alone.
  void Emit(ClientSession& s, const std::function<void(ReplyWriter&)>& write);

  // executor.cc
  // `waiting` null: it may not wait.
  ShardDone Run(const ShardWork& work, ShardHost& host, ReplyWriter* reply, Waiting* waiting = nullptr);
  // One command of a transaction or a script, inside of its bracket.
  void RunInside(Call& call, CommandInfo& info);
  // The error stands in the reply from `start` on.
  ShardDone Refused(const ShardWork& work, ShardHost& host, ReplyWriter* reply, size_t start);
  // Ownership and role, checked on the shard's loop immediately before execution. Writes the error and returns false.
  bool MayServe(const ShardWork& work, ShardHost& host, ReplyWriter* reply);
  // While replies wait for their commit point: what a reply waits for that has looked at the slot (kNoSlot: at the
  // shard), and appended up to `end` (0: nothing).
  storage::Lsn Requirement(ShardHost& host, uint16_t slot, storage::Lsn end);

  // handover.cc
  Outcome HandOver(ClientSession& s, Prepared& p, Args argv);
  void SendBatch(Outbox& box);
  void SendAnswers();
  void Touch(ClientSession& s);
  void FlushTouched();
  // Puts what must wait behind writes without room among stalled_; false if the batch has something else as well, which
  // it keeps.
  bool SetAside(std::unique_ptr<HandoverBatch>& batch);
  void RunStalled();

  // role.cc
  // Who takes no writes decides no expiry.
  void ApplyRole();
  // What the guard forbids: writes the error and returns false. `host`: null for commands of no single shard.
  bool PassesGuard(const CommandSpec& spec, const ShardHost* host, ReplyWriter* reply) const;
  void EndFreeze();

  // commit.cc
  LogWaits::Reached ReachedOf(uint32_t shard) const;
  // Looks again at the sessions that HoldBack has been called for.
  void ReleaseHeld();
  // `waited`: they have been in the queue of a shard.
  void PassBarriers(ClientSession& s, bool waited = false);
  void FailBarriers(ClientSession& s, uint32_t shard);
  void FailBarriers(ClientSession& s, std::string_view why, absl::FunctionRef<bool(const Barrier&)> fails);

  // wait.cc
  // A shard that holds writes of the session which are not durable; only with logs.
  std::optional<uint32_t> ShardNotDurable(const ClientSession& s) const;
  bool OwnWritesDurable(const ClientSession& s) const;
  void WriteAcknowledged(const ClientSession& s, bool aof, ReplyWriter& reply) const;
  bool Satisfied(const ClientSession& s) const;
  int64_t Replicas(const ClientSession& s, bool aof) const;
  void AskReplicas(const ClientSession& s);
  // Until `shard`, in which it has written, may be durable; without logs, until there are some.
  void RegisterWait(ClientSession& s, std::optional<uint32_t> shard);
  // Its entry in a queue has come to the front.
  void PassWait(ClientSession& s);
  void ForgetWait(ClientSession& s);
  // Answers: how far it has come, or the error.
  void FinishWait(ClientSession& s, std::string_view error);
  void ArmWaitTimer();
  void OnWaitTimer();

  NodeImpl* const node_;
  const uint32_t index_;
  Mailbox mailbox_;
  LoopThreads threads_{[this] { return Run(); }};
  uv_loop_t uv_;
  uv_poll_t mailbox_poll_;
  uv_check_t check_;
  uv_prepare_t prepare_;
  uint64_t tick_period_ms_ = 0;
  uv_timer_t tick_, expire_timer_, pause_timer_, wait_timer_;
  std::unique_ptr<Listener> listener_;

  const storage::Saver* saver_ = nullptr;
  ConfigPtr config_;
  ConfigPtr retired_config_;  // what a running command may still look at
  Routing routing_;
  bool cluster_ = false;
  bool checked_ = false;  // a command may have to go elsewhere, or be refused: in a cluster, by the guard, at the start
  bool starting_;         // the node is reading its data set
  RoleGuard guard_;
  int64_t frozen_until_ms_ = 0;  // CLOCK_MONOTONIC; 0: it is not
  std::unique_ptr<LoopReplication> replication_;
  uint64_t turn_began_ms_ = 0;           // uv_now
  uint64_t slow_cycles_ = UINT64_MAX;    // a command that takes as long is looked at
  uint64_t logged_cycles_ = UINT64_MAX;  // likewise, and logged as slow
  bool tracks_latency_ = true;
  bool writable_ = true;  // as of writable_checked_ms_
  int64_t writable_checked_ms_ = -1;

  std::vector<std::unique_ptr<ShardHost>> hosts_;  // by shard index; null: another loop's
  std::vector<ShardHost*> own_hosts_;
  MemoryShare memory_{this};
  WriteHolds holds_{this};
  Migrator migrator_{this};
  SlotSweeper sweeper_{this, &routing_};
  uint32_t expire_next_ = 0;
  int64_t timed_ms_ = 0;  // when the logs were last told the time
  std::unique_ptr<SnapshotSlicer> slicer_;
  bool worked_ = false;  // commands have run since it was called
  int64_t worked_ms_ = 0;

  std::vector<ClientSession*> sessions_;
  std::unordered_map<uint64_t, ClientSession*> by_id_;
  std::vector<uint64_t> close_later_, paused_, waiting_for_room_;
  Fifo<uint64_t> resume_later_;
  SecureSessions secure_{this};
  SessionLimits limits_;
  bool paused_writes_only_ = false;  // when the last of paused_ was parked
  size_t scan_next_ = 0;
  std::atomic<uint32_t> session_count_{0};
  std::atomic<int64_t> alive_ms_{0};

  // The batch being worked on; only one at a time.
  static constexpr size_t kBatch = 32;
  RequestParser parser_;
  PartialCommand scratch_partial_;
  std::vector<std::string_view> args_;
  std::vector<uint32_t> positions_;
  Prepared batch_[kBatch] = {};
  std::unique_ptr<char[]> read_buffer_;
  WarmBuffers warm_buffers_;

  SocketBatch sockets_;
  std::unique_ptr<char[]> small_reads_;   // kSmallRead for each transfer of a batch
  std::vector<ClientSession*> readable_;  // noted in this turn of the event loop
  std::vector<ClientSession*> answered_;  // FlushSoon
  bool together_ = false;                 // FlushAnswered will come
  // What has been read together, and how much of it has been executed.
  SocketBatch::Transfer reads_[SocketBatch::kMost];
  ClientSession* read_from_[SocketBatch::kMost];
  size_t read_count_ = 0, reads_taken_ = 0;

  CommandInfos commands_;

  std::vector<Outbox> outboxes_;  // by target loop
  std::vector<uint32_t> open_boxes_;
  std::vector<std::unique_ptr<HandoverBatch>> spare_batches_;
  // Commands that wait for room in a log or a snapshot, in order, and the sessions that they are of: what these send on
  // waits as well, what others send does not.
  std::vector<std::unique_ptr<HandoverBatch>> stalled_;
  std::unordered_set<uint64_t> stalled_sessions_;
  Fifo<uint64_t> touched_;
  HandoverBatch* running_batch_ = nullptr;
  std::vector<std::unique_ptr<HandoverBatch>> answers_;  // for other loops, until the logs have been written

  LogWaits waits_;
  Gathering gathering_;
  std::vector<uint64_t> held_;  // sessions that are looked at after this turn
  mutable ReplicaCommit replica_commit_;
  std::vector<std::string> failures_;                      // by shard
  std::set<std::pair<int64_t, uint64_t>> wait_deadlines_;  // with the session's id
  std::vector<uint64_t> log_waiters_;                      // WAITAOF, while the log is being switched on
  std::vector<uint64_t> ack_waiters_;                      // sessions that wait for replicas
  std::atomic<bool> awaits_acks_{false}, acks_{false}, progress_{false};
  bool gating_ = false;       // replies wait for their commit point
  bool for_replica_ = false;  // which is a replica that has the write, where there is one
  bool for_disk_ = false;     // which is on the disk
  bool logged_ = false;       // what is durable in its shard's log is durable

  WatchedKeys watched_;
  Blocking blocking_{this};
  Waiting first_wait_;  // of ExecuteHere, which would else clear one for every command
  TransactionPool transactions_;
  Publisher publisher_{this};
  ClientSession* executing_ = nullptr;  // whose command is running: what is pushed to it goes behind the reply
  KeyspaceNotifier notifier_;
  std::unique_ptr<LoopScripts> scripts_;
  const char* busy_ = nullptr;

  uint64_t next_ticket_ = 1;
  PauseState pause_;
  LoopStats stats_;
  SlowLog slowlog_;
  LatencyMonitor latency_monitor_;
  std::unique_ptr<SlotStats> slot_stats_;  // while cluster-slot-stats-enabled
  ErrorStats error_stats_;
  bool draining_ = false, stopping_ = false, closed_ = false;
  std::atomic<bool> drained_{false};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_LOOP_IMPL_H_

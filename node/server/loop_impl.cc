#include "node/server/loop_impl.h"

#include <glog/logging.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>

#include "node/config/check.h"
#include "node/net/listener.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"
#include "node/scripting/loop_scripts.h"
#include "node/server/node_impl.h"
#include "node/shards/snapshot_slicer.h"
#include "storage/base/memory.h"

namespace skein::node {
namespace {

// Messages taken from the mailbox before sockets are served again.
constexpr int kMessagesPerDrain = 1024;

thread_local LoopImpl* current_loop = nullptr;

template <typename H>
uv_handle_t* AsHandle(H* handle) {
  return reinterpret_cast<uv_handle_t*>(handle);
}

}  // namespace

LoopImpl* LoopImpl::Current() { return current_loop; }

LoopImpl::LoopImpl(NodeImpl* node, uint32_t index)
    : node_(node),
      index_(index),
      starting_(node->starting()),
      limits_(this, &node->client_memory()),
      notifier_(&publisher_, &watched_, &blocking_.clients(), &node->library_sources()),
      scripts_(std::make_unique<LoopScripts>(this)) {
  CHECK_EQ(uv_loop_init(&uv_), 0);
  uv_.data = this;
  CHECK_EQ(uv_poll_init(&uv_, &mailbox_poll_, mailbox_.fd()), 0);
  mailbox_poll_.data = this;
  uv_check_init(&uv_, &check_);
  check_.data = this;
  uv_prepare_init(&uv_, &prepare_);
  prepare_.data = this;
  for (uv_timer_t* t : {&tick_, &expire_timer_, &pause_timer_, &wait_timer_}) {
    uv_timer_init(&uv_, t);
    t->data = this;
  }
  slicer_ = std::make_unique<SnapshotSlicer>(&uv_, &latency_monitor_, [this] { OnProgress(); });
  read_buffer_ = std::make_unique<char[]>(kSmallRemainder + kReadSize);
  config_ = node->config();
  cluster_ = config_->cluster_enabled;
  guard_.replica = node->control().following();
  guard_.catching_up = node->control().catching_up();
  checked_ = cluster_ || starting_ || guard_.any();
  replication_ = std::make_unique<LoopReplication>(this);
  hosts_.resize(node->shard_count());
  waits_.Reset(node->shard_count());
  failures_.resize(node->shard_count());
  replica_commit_.Reset(node->shard_count());
  outboxes_.resize(node->loop_count());
  RefreshClock();
}

LoopImpl::~LoopImpl() {
  if (!closed_) {
    Stop();
    uv_run(&uv_, UV_RUN_DEFAULT);
    CloseUv();
  }
}

void LoopImpl::Host(storage::Shard* shard) {
  auto host = std::make_unique<ShardHost>();
  host->index = shard->index();
  host->shard = shard;
  if (host->log() != nullptr) {
    host->end.store(host->log()->end(), std::memory_order_relaxed);
    host->whole = host->log()->end();
  }
  host->slots.resize((storage::kSlots + hosts_.size() - 1) / hosts_.size());
  shard->AddObserver(&notifier_);
  if (host->index == storage::kLibraryShard) notifier_.OnLibraries(shard->libraries());
  own_hosts_.push_back(host.get());
  hosts_[host->index] = std::move(host);
}

void LoopImpl::Listen(std::unique_ptr<Listener> listener) {
  listener_ = std::move(listener);
  listener_->Start(this);
}

void LoopImpl::Start() {
  saver_ = node_->data().saver();
  uv_poll_start(&mailbox_poll_, UV_READABLE,
                [](uv_poll_t* handle, int, int) { static_cast<LoopImpl*>(handle->data)->OnMailbox(); });
  uv_check_start(&check_, Call_<&LoopImpl::OnCheck, uv_check_t>);
  uv_prepare_start(&prepare_, Call_<&LoopImpl::OnPrepare, uv_prepare_t>);
  ApplyConfig(config_);
  uv_update_time(&uv_);
  turn_began_ms_ = uv_now(&uv_);
  threads_.Begin();
}

bool LoopImpl::Run() {
  current_loop = this;
  pthread_setname_np(pthread_self(), ("loop-" + std::to_string(index_)).c_str());
  storage::AllocateFromReserve(index_);
  prctl(PR_SET_TIMERSLACK, 1);  // a pause is as long as Gathering says
  if (config_->io_uring && small_reads_ == nullptr) OpenSockets();
  RefreshClock();
  alive_ms_.store(mono_ms_, std::memory_order_relaxed);
  mailbox_.Wake();  // what has been posted before is looked at first
  bool relieved = false, goes_on = true;
  while (goes_on) {
    relieved = !EndOfTurn();
    goes_on = !relieved && uv_run(&uv_, UV_RUN_ONCE) != 0;
  }
  if (!relieved) CloseUv();
  current_loop = nullptr;
  return !relieved;
}

void LoopImpl::CloseUv() {
  closed_ = true;
  CHECK_EQ(uv_loop_close(&uv_), 0);
}

void LoopImpl::OnProgress() {
  progress_.store(true, std::memory_order_release);
  mailbox_.Wake();
}

// ---- Mailbox and batches -------------------------------------------------------------------------------------------

void LoopImpl::OnMailbox() {
  mailbox_.Acknowledge();
  waits_.Withdraw();
  FreshenClock();
  if (progress_.exchange(false, std::memory_order_acq_rel)) OnLogProgress();
  if (acks_.load(std::memory_order_relaxed)) CheckAckWaits();
  for (int i = 0; i < kMessagesPerDrain; ++i) {
    std::unique_ptr<Message> message = mailbox_.Take();
    if (message == nullptr) return;
    Message& m = *message;
    m.Run(*this, std::move(message));
  }
  mailbox_.Wake();
}

void LoopImpl::OnCheck() {
  turn_began_ms_ = uv_now(&uv_);
  if (!readable_.empty()) ServeReadable();
  secure_.Serve();
  replication_->OnTurn();
  memory_.OnTurn();
  EndOfBatch();
}

bool LoopImpl::EndOfTurn() {
  if (!WriteLogs()) return false;
  if (stopping_) return true;
  // Replicas are fed what a restart would find.
  if (replication_->has_senders()) {
    if (for_replica_) replication_->AskForNew();
    replication_->Send();
  }
  if (!answers_.empty()) SendAnswers();
  ReleaseHeld();
  if (draining_) CheckDrained();
  if (worked_) worked_ms_ = mono_ms_;
  slicer_->Work(own_hosts_, std::exchange(worked_, false));
  return true;
}

void LoopImpl::EndOfBatch() {
  if (blocking_.any_ready()) blocking_.Serve();  // what held them up may have passed
  ResumeSessions();
  migrator_.Advance();
  if (!draining_) sweeper_.Advance();
  SendGathered();
  if (draining_) CheckDrained();
}

void LoopImpl::ResumeSessions() {
  // One at a time out of the queue: a long script of one of them comes here for the others.
  for (size_t left = resume_later_.size(); left > 0 && !resume_later_.empty(); --left) {
    ClientSession* const s = Find(resume_later_.front());
    resume_later_.Pop();
    if (s != nullptr) Resume(*s);
  }
  if (!resume_later_.empty()) mailbox_.Wake();
}

void LoopImpl::SendGathered() {
  if (!touched_.empty()) FlushTouched();
  while (!open_boxes_.empty()) SendBatch(outboxes_[open_boxes_.back()]);
  publisher_.EndOfBatch();
  if (close_later_.empty()) return;
  for (const uint64_t id : std::exchange(close_later_, {})) {
    if (ClientSession* s = Find(id)) Flush(*s);
  }
}

void LoopImpl::KickLogs() {
  for (ShardHost* host : own_hosts_) {
    if (!host->dirty) continue;
    host->dirty = false;
    if (host->log() == nullptr) continue;
    host->log()->Kick();
    host->end.store(host->log()->end(), std::memory_order_relaxed);
  }
}

bool LoopImpl::WriteLogs() {
  for (ShardHost* host : own_hosts_) {
    if (!host->dirty) continue;
    host->dirty = false;
    if (host->log() == nullptr) continue;
    host->end.store(host->log()->end(), std::memory_order_relaxed);
    const uint64_t since = latency_monitor_.on() ? ReadCycles() : 0;
    bool on_loop = true;
    host->log()->Write([&](absl::FunctionRef<void()> io) { return on_loop = threads_.Write(io); });
    if (!on_loop) return false;
    if (since != 0) NoteCycles(LatencyEvent::kLogWrite, ReadCycles() - since);
  }
  return true;
}

void LoopImpl::Relieve() {
  if (!threads_.Relieve()) return;
  LOG(WARNING) << "loop " << index_ << ": the disk does not let go of a write to the log; another thread serves the "
               << "clients meanwhile. Is the disk busy?";
}

// ---- What commands ask ---------------------------------------------------------------------------------------------

ClientSession* LoopImpl::Find(uint64_t id) {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : it->second;
}

Scripts& LoopImpl::scripts() { return *scripts_; }

ScriptRun& LoopImpl::script() { return *scripts_->run(); }

void LoopImpl::SetMonitor(Session& session, bool monitors) {
  node_->monitors().Set(static_cast<ClientSession&>(session), monitors);
}

void LoopImpl::ForEachCommandStats(const std::function<void(const CommandStats&)>& fn) {
  commands_.ForEach([&](const CommandInfo& info) {
    CommandStats stats = info.stats;
    if (stats.calls == 0 && stats.rejected_calls == 0) return;
    stats.nanos = static_cast<uint64_t>(rate_.Nanos(info.cycles));
    info.latencies.ForEach([&](uint64_t cycles, uint64_t calls) {
      stats.latencies.push_back({rate_.Nanos(cycles) / 1000, calls});
    });
    fn(stats);
  });
}

void LoopImpl::ForEachSession(const std::function<void(Session&)>& fn) {
  for (ClientSession* s : sessions_) {
    fn(*s);
    if (s->st.close_now) CloseLater(*s);
  }
}

void LoopImpl::ForEachShard(const std::function<void(storage::Shard&)>& fn) {
  for (ShardHost* host : own_hosts_) fn(*host->shard);
}

void LoopImpl::ResetStats() {
  const uint64_t clients = stats_.clients, output = stats_.output_bytes, blocked = stats_.blocked;
  stats_ = LoopStats{};
  stats_.blocked = blocked;
  stats_.clients = clients;
  stats_.output_bytes = output;
  error_stats_.clear();
  if (slot_stats_ != nullptr) slot_stats_->Reset();
  for (ShardHost* host : own_hosts_) host->shard->ResetExpired();
  commands_.ResetStats();
}

// ---- What others bring ---------------------------------------------------------------------------------------------

NewClient::~NewClient() {
  if (fd_ >= 0) close(fd_);
}

void NewClient::Run(LoopImpl& loop, std::unique_ptr<Message>) {
  loop.Adopt(std::exchange(fd_, -1), std::move(admission_), std::move(addr_), std::move(laddr_), std::move(tls_),
             denial_, own_);
}

void LoopImpl::Adopt(int fd, Admission admission, std::string addr, std::string laddr, bus::TlsContextPtr tls,
                     std::string_view denial, bool own) {
  if (draining_) {
    close(fd);
    session_count_.fetch_sub(1, std::memory_order_relaxed);
    return;
  }
  auto* s = new ClientSession(this, fd, std::move(admission));
  if (uv_poll_init(&uv_, &s->poll, fd) != 0) {
    delete s;
    close(fd);
    session_count_.fetch_sub(1, std::memory_order_relaxed);
    return;
  }
  s->poll.data = s;
  if (tls != nullptr) {
    s->tls = std::make_unique<SecureChannel>();
    s->tls->stream = bus::TlsStream::Create(std::move(tls), fd, bus::TlsStream::Role::kAcceptClient);
    s->tls->denial = denial;
    s->st.tls = true;
  }
  s->st.id = node_->NextClientId();
  s->memory = {.client = s->st.id, .loop = index_};
  s->st.fd = fd;
  s->st.addr = std::move(addr);
  s->st.laddr = std::move(laddr);
  s->st.created_ms = s->st.last_active_ms = mono_ms_;
  s->st.authenticated = own || config_->requirepass.empty();
  s->st.no_evict = own;  // probes and metrics must answer whatever clients do
  s->position = static_cast<uint32_t>(sessions_.size());
  sessions_.push_back(s);
  by_id_.emplace(s->st.id, s);
  stats_.clients = sessions_.size();
  s->UpdatePoll();
}

void LoopImpl::ApplyConfig(ConfigPtr config) {
  if (config_ != config) retired_config_ = std::exchange(config_, std::move(config));
  ApplyGating();
  for (ShardHost* host : own_hosts_) {
    host->shard->set_limits(config_->value_limits());
    host->shard->set_access_rule(config_->access_rule());
    host->room_until = 0;
    if (host->log() == nullptr) continue;
    host->log()->set_fsync(EffectiveFsync(*config_));
    if (host->log()->backlog() != nullptr) host->log()->KeepBacklog(config_->repl_backlog_size);
  }
  scripts_->Configure(*config_);
  notifier_.events = config_->notify_keyspace_events;
  tracks_latency_ = config_->latency_tracking;
  slowlog_.Trim(config_->slowlog_max_len);
  if (!cluster_ || !config_->cluster_slot_stats_enabled) {
    slot_stats_.reset();
  } else if (slot_stats_ == nullptr) {
    slot_stats_ = std::make_unique<SlotStats>();
  }
  const uint64_t period = 1000 / std::max<uint32_t>(1, config_->hz);
  // Started anew at each change it would never end, if changes came more often than ticks.
  if (period != tick_period_ms_) {
    tick_period_ms_ = period;
    uv_timer_start(&tick_, Call_<&LoopImpl::OnTick, uv_timer_t>, period, period);
  }
  latency_monitor_.set_threshold(config_->latency_monitor_threshold);
  SetSlowCycles();
}

void LoopImpl::ApplyTopology(bus::TopologyPtr topology) {
  const bool owned = this->topology() != nullptr && this->topology()->me().slot_count != 0;
  const bus::TopologyPtr before = routing_.topology_ptr();
  routing_.Apply(std::move(topology));
  const bool owns = this->topology()->me().slot_count != 0;
  if (owned && !owns) FailUnconfirmed(kReplacedUnconfirmed);
  if (owns && !owned) ConfirmExistingData();
  if (!watched_.empty()) {
    watched_.KeepSlots([this](uint16_t slot) { return routing_.state(slot) != SlotState::kForeign; });
  }
  if (slot_stats_ != nullptr) {
    const bus::Topology& now = *this->topology();
    for (uint32_t slot = 0; slot < storage::kSlots; ++slot) {
      if (!now.Owns(static_cast<uint16_t>(slot)) && now.me().primary) slot_stats_->Reset(static_cast<uint16_t>(slot));
    }
  }
  publisher_.DropForeignChannels(routing_);
  writable_checked_ms_ = -1;
  ApplyRole();
  sweeper_.OnTopology(before.get());
  blocking_.Review();
  if (index_ == 0 && !starting_ && this->topology() != nullptr) node_->control().OnTopology(routing_.topology_ptr());
}

// ---- Stopping ------------------------------------------------------------------------------------------------------

void LoopImpl::BeginDrain() {
  if (draining_) return;
  draining_ = true;
  if (listener_ != nullptr) listener_->Stop();
  uv_timer_stop(&expire_timer_);
  replication_->Follow(std::nullopt);
  // No further command starts; what was answered still goes out, gated replies once they are durable.
  const std::vector<ClientSession*> all = sessions_;
  for (ClientSession* s : all) {
    s->ConsumeQuery(s->query_buffer_used());
    s->stop_reading = true;
    s->st.close_after_reply = true;
    if (s->wait != nullptr) FinishWait(*s, {});
    if (s->blocked_slot.has_value()) {
      CloseSession(*s);
      continue;
    }
    if (s->park != Park::kDeferred) s->park = Park::kNo;
    Flush(*s);
  }
  if (frozen_until_ms_ != 0) RunStalled();
  CheckDrained();
}

void LoopImpl::CheckDrained() {
  if (!sessions_.empty() || !stalled_.empty() || drained_.load(std::memory_order_relaxed)) return;
  for (const Outbox& box : outboxes_) {
    if (box.outstanding != 0) return;
  }
  KickLogs();
  if (!replication_->Drain()) return;
  drained_.store(true, std::memory_order_release);
  node_->OnDrained();
}

void LoopImpl::Stop() {
  if (stopping_) return;
  stopping_ = draining_ = true;
  KickLogs();  // this may be the batch that appended: it has no end of its own any more
  SendAnswers();
  if (listener_ != nullptr) listener_->Stop();
  while (!sessions_.empty()) CloseSession(*sessions_.back());
  replication_->Stop();
  migrator_.Stop();
  uv_close(AsHandle(&mailbox_poll_), nullptr);
  uv_close(AsHandle(&check_), nullptr);
  uv_close(AsHandle(&prepare_), nullptr);
  slicer_->Close();
  for (uv_timer_t* t : {&tick_, &expire_timer_, &pause_timer_, &wait_timer_}) uv_close(AsHandle(t), nullptr);
}

}  // namespace skein::node

// What a loop does by the clock: time-outs of sessions, active expiry, times in the logs, pauses of clients.
#include <algorithm>
#include <utility>

#include "node/config/check.h"
#include "node/replication/loop_replication.h"
#include "node/replication/replica_control.h"
#include "node/scripting/loop_scripts.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

// Sessions looked at in one tick at least, for time-outs and soft limits.
constexpr size_t kSessionsPerTick = 64;
// Active expiry: keys looked at in one bracket, time for one slice, and the wait before the next if more is due. So it
// takes at most about a tenth of the loop's time, and no client waits for more than one slice.
constexpr uint32_t kExpireKeys = 32;
constexpr int64_t kExpireSliceNanos = 200'000;
constexpr uint64_t kExpirePauseMs = 2;

}  // namespace

void LoopImpl::OnTick() {
  RefreshClock();
  alive_ms_.store(mono_ms_, std::memory_order_relaxed);
  RefineClock();
  SetSlowCycles();
  ScanSessions();
  scripts_->Tick();
  for (ShardHost* host : own_hosts_) host->shard->Housekeep();
  memory_.Tick();
  if (index_ == 0 && !starting_ && !draining_) node_->TendBalance();
  AppendTimes();
  // A log that has failed or recovered is also noticed without a writer that says so.
  // Nor do writes wait for ever for the room of a snapshot that is no more.
  if (frozen_until_ms_ != 0 && mono_ms_ >= frozen_until_ms_) EndFreeze();
  OnLogProgress();
  if (for_replica_ && replica_commit_.LeaseOverdue(CommitRules()) && !guard_.replica)
    FailUnconfirmed(kCutOffUnconfirmed);
  replication_->Tick();
  if (index_ == 0 && !starting_) node_->control().Tick();
  for (ShardHost* host : own_hosts_) host->expiry_due = true;
  ExpireSlice();
  EndOfBatch();
}

// Once a second: so a log tells how long it was silent.
void LoopImpl::AppendTimes() {
  if (draining_ || frozen_until_ms_ != 0 || mono_ms_ - timed_ms_ < 1000) return;
  timed_ms_ = mono_ms_;
  for (ShardHost* host : own_hosts_) {
    if (host->log() == nullptr) continue;
    const storage::Lsn before = host->log()->end();
    host->log()->AppendTime(unix_ms_);
    if (host->log()->end() != before) host->dirty = true;
  }
}

void LoopImpl::SetSlowCycles() {
  const auto cycles = [this](int64_t count, double nanos) {
    constexpr double kMost = 1e17;  // three years
    return rate_.Cycles(std::min(static_cast<double>(count) * nanos, kMost));
  };
  const int64_t logged = config_->slowlog_log_slower_than, monitored = config_->latency_monitor_threshold;
  logged_cycles_ = logged < 0 ? UINT64_MAX : cycles(logged, 1e3);
  slow_cycles_ = monitored == 0 ? logged_cycles_ : std::min(logged_cycles_, cycles(monitored, 1e6));
}

void LoopImpl::OnExpireTimer() {
  RefreshClock();
  ExpireSlice();
  EndOfBatch();
}

void LoopImpl::ExpireSlice() {
  if (own_hosts_.empty() || draining_ || !config_->debug_active_expire) return;
  if (pause_.until_ms != 0 && pause_.until_ms > mono_ms_) return;
  const int64_t begin = ReadClockNanos(CLOCK_MONOTONIC);
  int64_t now = begin;
  // One step for each shard in turn, continued by the next slice.
  size_t idle = 0;  // shards in a row that had nothing to do
  while (idle < own_hosts_.size() && now < begin + kExpireSliceNanos) {
    ShardHost& host = *own_hosts_[expire_next_++ % own_hosts_.size()];
    if (!host.expiry_due || !host.shard->decides_expiry() || !host.shard->MayWrite().ok()) {
      ++idle;
      continue;
    }
    idle = 0;
    host.shard->Begin(unix_ms_);
    host.expiry_due = host.shard->ExpireSome(kExpireKeys).more_due;
    if (host.shard->End() != 0) host.dirty = true;
    now = ReadClockNanos(CLOCK_MONOTONIC);
  }
  const bool more = idle < own_hosts_.size();
  latency_monitor_.Note(LatencyEvent::kExpireCycle, (now - begin) / 1'000'000);
  if (more) uv_timer_start(&expire_timer_, Call_<&LoopImpl::OnExpireTimer, uv_timer_t>, kExpirePauseMs, 0);
}

void LoopImpl::ScanSessions() {
  const size_t total = sessions_.size();
  if (total == 0) return;
  size_t n = std::min(total, std::max(kSessionsPerTick, total / std::max<uint32_t>(1, config_->hz)));
  const int64_t idle_limit = config_->timeout * 1000ll;
  // Closing one puts another in its place: backwards, each is looked at once.
  size_t at = std::min(scan_next_ == 0 ? total : scan_next_, total);
  for (; n > 0 && !sessions_.empty(); --n) {
    if (at == 0) at = sessions_.size();
    ClientSession& s = *sessions_[--at];
    s.segments.Release();
    s.barriers.Release();
    if (secure_.HandshakeOverdue(s)) {
      ++stats_.tls_handshake_timeouts;
      CloseSession(s);
      continue;
    }
    const bool waits_for_client = s.park == Park::kNo || s.park == Park::kOutput;
    if (idle_limit != 0 && waits_for_client && !s.st.listens() && mono_ms_ - s.st.last_active_ms > idle_limit) {
      ++stats_.timeouts;
      CloseSession(s);
      continue;
    }
    if (s.counted_output != 0) limits_.CheckOutput(s);
  }
  scan_next_ = at;
}

void LoopImpl::OnPauseTimer() {
  RefreshClock();
  // A pause of writes that has replaced one of everything lets the readers go; else all wait for its end.
  const bool on = pause_.until_ms > mono_ms_;
  if (on && pause_.writes_only == paused_writes_only_) return;
  if (!on) pause_ = PauseState{};
  std::vector<uint64_t> ids;
  ids.swap(paused_);
  uv_timer_stop(&pause_timer_);
  // Those whose command is still not allowed are parked again.
  for (uint64_t id : ids) {
    if (ClientSession* s = Find(id)) Resume(*s);
  }
  EndOfBatch();
}

}  // namespace skein::node

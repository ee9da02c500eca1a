#include "storage/log_switch.h"

#include <algorithm>
#include <future>
#include <utility>

#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/base/thread.h"
#include "storage/base/wall_clock.h"
#include "storage/shard/shard.h"

namespace skein::storage {
namespace {

constexpr size_t kMaxTasks = 1000;
// Logs that were in use last: a thread may be about to ask them something.
constexpr size_t kRetired = 2;
// Until the node applies repl-backlog-size.
constexpr uint64_t kInitialBacklogBytes = 1 << 20;

}  // namespace

LogSwitch::LogSwitch(const DataSetOptions& options, std::unique_ptr<LogSet> logs)
    : options_(options),
      shards_(logs != nullptr ? logs->shard_count() : options.shards),
      ended_(shards_),
      starts_(shards_) {
  for (uint32_t i = 0; i < shards_; ++i) memory_.push_back(std::make_unique<MemoryLog>());
  if (logs == nullptr) return;
  Adopt(std::move(logs));
  logged_ = true;
}

LogSwitch::~LogSwitch() { End(); }

void LogSwitch::Begin(SaverImpl* saver, DataSet::RunOnShard run_on_shard) {
  saver_ = saver;
  run_on_shard_ = std::move(run_on_shard);
}

void LogSwitch::End() {
  Thread thread;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    thread = std::move(thread_);
  }
  changed_.notify_all();
  thread.Join();
}

std::shared_ptr<LogSet> LogSwitch::logs() const {
  const std::lock_guard lock(mutex_);
  return logs_;
}

Lsn LogSwitch::EndOfLast(uint32_t shard) const {
  const std::lock_guard lock(mutex_);
  return starts_[shard].lsn;
}

void LogSwitch::Adopt(std::unique_ptr<LogSet> logs) {
  const std::lock_guard lock(mutex_);
  logs_ = std::move(logs);
  for_saver_ = std::make_unique<LogSetForSaver>(
      logs_.get(), [this](Shard* shard) { Attach(shard); }, [this](Shard* shard) { Detach(shard); });
}

void LogSwitch::Retire() {
  decltype(retired_) dropped;
  const std::lock_guard lock(mutex_);
  for (uint32_t i = 0; i < shards_; ++i) {
    const LogStart next = logs_->Retire(i);
    starts_[i] = {std::max(starts_[i].lsn, next.lsn), next.sequence};
  }
  retired_.emplace_back(std::move(for_saver_), std::move(logs_));
  while (retired_.size() > kRetired) {
    dropped.push_back(std::move(retired_.front()));
    retired_.pop_front();
  }
}

// ---- Asked for -----------------------------------------------------------------------------------------------------

void LogSwitch::TurnOn(AppendFsync fsync, DataSet::SwitchCallbacks callbacks) {
  Post({.on = fsync, .callbacks = std::move(callbacks)});
}

void LogSwitch::TurnOff(DataSet::Done done) {
  Post({.on = std::nullopt, .callbacks = {.begun = nullptr, .ended = std::move(done)}});
  if (saver_ != nullptr) saver_->InterruptFirstRewrite();
}

void LogSwitch::Post(Task task) {
  absl::Status refused;
  {
    const std::lock_guard lock(mutex_);
    if (stopping_ || saver_ == nullptr) refused = absl::FailedPreconditionError("the node is starting or stopping");
    if (tasks_.size() >= kMaxTasks) refused = absl::ResourceExhaustedError("too many appendonly changes are pending");
    if (refused.ok() && !thread_.joinable()) refused = thread_.Start("log-switch", [this] { Main(); });
    if (refused.ok()) {
      cancelled_ = cancelled_ || !task.on.has_value();
      tasks_.push_back(std::move(task));
    }
  }
  if (refused.ok()) {
    changed_.notify_all();
  } else {
    if (task.callbacks.begun) task.callbacks.begun(refused);
    if (task.callbacks.ended) task.callbacks.ended(refused);
  }
}

void LogSwitch::Main() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return stopping_ || !tasks_.empty(); });
    if (tasks_.empty()) return;
    const Task task = std::move(tasks_.front());
    tasks_.pop_front();
    cancelled_ = false;
    for (const Task& later : tasks_) cancelled_ = cancelled_ || !later.on.has_value();
    lock.unlock();
    task.on.has_value() ? RunOn(task) : RunOff(task);
    lock.lock();
  }
}

absl::Status LogSwitch::BeginSwitch() {
  switching_.store(true, std::memory_order_release);
  if (VisitShards(run_on_shard_, shards_, [](Shard& shard) { return !shard.loading(); })) return absl::OkStatus();
  EndSwitch();
  // Logs that have begun and ended meanwhile are not what the shard gets, and a start that finds the old log marked as
  // off would be left without either.
  return absl::FailedPreconditionError("the node is being synchronized with its primary; try again later");
}

// ---- On ------------------------------------------------------------------------------------------------------------

void LogSwitch::OnProgress(uint32_t shard) {
  if (options_.on_progress) options_.on_progress(shard);
  if (logged()) return;
  const std::shared_ptr<LogSet> logs = this->logs();
  if (logs == nullptr || !logs->log(shard).started()) return;
  // What cannot be written will not become the data.
  if (logs->log(shard).writer().state() != AofWriter::State::kOk) saver_->InterruptFirstRewrite();
}

void LogSwitch::RunOn(const Task& task) {
  const DataSet::SwitchCallbacks& callbacks = task.callbacks;
  bool told = false;
  const auto fail = [&](const absl::Status& status) {
    EndSwitch();
    if (!told && callbacks.begun) callbacks.begun(status);
    if (callbacks.ended) callbacks.ended(status);
  };
  if (logs() != nullptr) {
    if (callbacks.begun) callbacks.begun(absl::OkStatus());
    if (callbacks.ended) callbacks.ended(absl::OkStatus());
    return;
  }
  if (absl::Status status = BeginSwitch(); !status.ok()) return fail(status);
  DataSetOptions options = options_;
  options.append_only = true;
  options.shards = shards_;
  options.fsync = *task.on;
  options.on_progress = [this](uint32_t shard) { OnProgress(shard); };
  std::vector<uint64_t> sequences(shards_);
  for (uint32_t i = 0; i < shards_; ++i) sequences[i] = starts_[i].sequence;
  absl::StatusOr<std::unique_ptr<LogSet>> made = LogSet::OpenAside(options, sequences);
  if (!made.ok()) return fail(made.status());
  Adopt(*std::move(made));
  absl::Status status = WriteBases(callbacks, &told);
  if (status.ok()) {
    logged_.store(true, std::memory_order_release);
    EndSwitch();
    if (callbacks.ended) callbacks.ended(absl::OkStatus());
    return;
  }
  const std::shared_ptr<LogSet> failed = logs();
  const std::string why = failed->stats().last_error;
  if (!why.empty()) status = absl::FailedPreconditionError(why);
  failed->Close().IgnoreError();  // it is removed
  Retire();
  fail(status);
}

void LogSwitch::Attach(Shard* shard) {
  const uint32_t index = shard->index();
  const std::shared_ptr<LogSet> logs = this->logs();
  AofLog& aof = logs->log(index);
  if (shard->log() != nullptr) {
    logs->Continue(index, memory_[index]->Release());
  } else {
    logs->Continue(index, {.position = {.end = EndOfLast(index)}});
    aof.BeginReign(0, WallClock());
    aof.Kick();
  }
  shard->effect_log().set_log(&aof);
}

absl::Status LogSwitch::WriteBases(const DataSet::SwitchCallbacks& callbacks, bool* told) {
  auto begun = std::make_shared<std::promise<absl::Status>>();
  auto ended = std::make_shared<std::promise<absl::Status>>();
  bool scheduled = false;
  const absl::Status started =
      saver_->StartFirstRewrite(for_saver_.get(), &scheduled,
                                {.begun = [begun](const absl::Status& status) { begun->set_value(status); },
                                 .ended = [ended](const absl::Status& status) { ended->set_value(status); }});
  if (!started.ok()) return started;
  {
    // Asked to end before the saver knew of it.
    const std::lock_guard lock(mutex_);
    if (cancelled_) saver_->InterruptFirstRewrite();
  }
  absl::Status begins = scheduled ? absl::OkStatus() : begun->get_future().get();
  if (begins.ok()) {
    *told = true;
    if (callbacks.begun) callbacks.begun(absl::OkStatus());
  }
  return ended->get_future().get();
}

// ---- Off -----------------------------------------------------------------------------------------------------------

void LogSwitch::RunOff(const Task& task) {
  const std::shared_ptr<LogSet> logs = this->logs();
  absl::Status status;
  if (logs != nullptr) status = BeginSwitch();
  if (logs != nullptr && status.ok()) {
    status = TurnOffNow(logs.get());
    EndSwitch();
  }
  if (task.callbacks.ended) task.callbacks.ended(status);
}

absl::Status LogSwitch::TurnOffNow(LogSet* logs) {
  // Inherited, and not in its place though all shards are whole.
  if (logs->aside()) return absl::FailedPreconditionError("the new AOF is not active yet; try again");
  if (absl::Status status = logs->MarkOff(); !status.ok()) return status;
  saver_->ForgetLogs();
  DetachShards();
  KillPoint("switch.detached");
  logged_.store(false, std::memory_order_release);
  const absl::Status closed = logs->Close();
  if (!closed.ok()) LOG(ERROR) << "the AOF is disabled, and lacks the last writes: " << closed.message();
  Retire();
  return absl::OkStatus();
}

void LogSwitch::DetachShards() {
  // The disabled AOF may be loaded later, so its logs must not end on different sides of a unit.
  const UnitGate::Closure no_units(&saver_->unit_gate());
  VisitShards(run_on_shard_, shards_, [](Shard&) { return true; });
  VisitShards(run_on_shard_, shards_, [this](Shard& shard) {
    EndAof(&shard);
    return true;
  });
}

void LogSwitch::Detach(Shard* shard) {
  AofLog& aof = logs()->log(shard->index());
  if (shard->log() != &aof) return;
  const bool continues = aof.replicated() || options_.follow || keeps_logs_.load();
  MemoryLog* const next = continues ? memory_[shard->index()].get() : nullptr;
  LogContinuation rest = aof.Release();
  if (next != nullptr) next->Continue(std::move(rest));
  shard->effect_log().set_log(next);
}

void LogSwitch::EndAof(Shard* shard) {
  const std::optional<LogPlace> place = PlaceOf(*shard).aof;
  Detach(shard);
  const std::lock_guard lock(mutex_);
  ended_[shard->index()] = place;
  if (place.has_value()) ended_[shard->index()]->ended = true;
}

absl::Status LogSwitch::EndBeforeServing(const std::vector<Shard*>& shards) {
  const std::shared_ptr<LogSet> logs = this->logs();
  if (absl::Status status = logs->MarkOff(); !status.ok()) return status;
  for (Shard* const shard : shards) {
    if (options_.follow) shard->log()->set_follows(true);
    shard->log()->KeepBacklog(kInitialBacklogBytes);  // Replicas need the history to see that nothing was lost.
    EndAof(shard);
  }
  KillPoint("switch.detached");
  logged_.store(false, std::memory_order_release);
  const absl::Status closed = logs->Close();
  Retire();
  return closed;
}

void LogSwitch::Resume(Shard* shard, LogPosition position) {
  MemoryLog* const log = memory_[shard->index()].get();
  log->Continue({.position = std::move(position), .follows = options_.follow});
  log->KeepBacklog(kInitialBacklogBytes);
  if (!options_.follow) BeginRestoredReign(log, log->history().back().epoch + 1, WallClock());
  shard->effect_log().set_log(log);
}

ShardPlace LogSwitch::PlaceOf(const Shard& shard) const {
  const std::lock_guard lock(mutex_);
  Log* const log = shard.log();
  const bool has_aof = logs_ != nullptr && log == &logs_->log(shard.index());
  ShardPlace place;
  if (!has_aof) place.aof = ended_[shard.index()];
  if (log == nullptr || log->history().empty()) return place;
  if (has_aof) place.aof = LogPlace{.reign = log->history().back().id, .lsn = log->end()};
  place.replication = SavedPosition{{log->end(), log->history()}, log->backlog() != nullptr};
  return place;
}

}  // namespace skein::storage

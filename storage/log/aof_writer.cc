#include "storage/log/aof_writer.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "glog/logging.h"
#include "storage/base/backoff.h"
#include "storage/base/runbook.h"

namespace skein::storage {
namespace {

// How often a write that fails is tried again once the writer is to end.
constexpr int kTriesWhenStopping = 3;
// How often a full disk is checked for free space.
constexpr std::chrono::nanoseconds kSpaceCheck = std::chrono::milliseconds(100);

int64_t Nanos(std::chrono::steady_clock::time_point t) {
  return std::chrono::duration_cast<std::chrono::nanoseconds>(t.time_since_epoch()).count();
}

}  // namespace

absl::Status AofWriter::Threads::Reserve(uint32_t shard) {
  const absl::Status status = writer.Reserve("log-" + std::to_string(shard));
  return status.ok() ? stand_in.Reserve("log-aside-" + std::to_string(shard)) : status;
}

AofWriter::AofWriter(const AofOptions& options, AofFile file, LogTail* tail, Threads threads)
    : options_(options),
      tail_(tail),
      policy_(options.fsync),
      written_(file.end),
      durable_(file.end),
      file_size_(file.size),
      file_(std::move(file)),
      last_sync_(Clock::now()),
      threads_(std::move(threads)) {
  threads_.writer.Run([this] { Run(); });
  threads_.stand_in.Run([this] { RunStandIn(); });
}

AofWriter::~AofWriter() {
  Stop();
  Join().IgnoreError();  // logged where it happened
}

void AofWriter::Stop() {
  stop_.store(true, std::memory_order_seq_cst);
  parker_.Wake(Parker::kPause);
}

absl::Status AofWriter::Join() {
  threads_.writer.Join();
  stand_in_ends_.store(true, std::memory_order_seq_cst);
  stand_in_.Wake(Parker::kSleep);
  threads_.stand_in.Join();
  // A former thread of the loop may still be finishing its write.
  const std::lock_guard<std::mutex> pen(pen_);
  return result_;
}

void AofWriter::set_fsync(AppendFsync policy) {
  policy_.store(policy, std::memory_order_seq_cst);
  parker_.Wake(Parker::kNap);
}

std::string AofWriter::Reason() const {
  const std::lock_guard<std::mutex> lock(reason_mutex_);
  return reason_;
}

std::string AofWriter::LastReason() const {
  const std::lock_guard<std::mutex> lock(reason_mutex_);
  return last_reason_;
}

bool AofWriter::SyncIsSlow() const {
  const int64_t started = sync_started_.load(std::memory_order_seq_cst);
  return started != 0 && fsync() == AppendFsync::kEverySec &&
         Nanos(Clock::now()) - started > options_.slow_sync.count();
}

int64_t AofWriter::DiskBusyMs() const {
  const int64_t now = Nanos(Clock::now());
  int64_t longest = 0;
  for (const std::atomic<int64_t>* const began : {&write_started_, &sync_started_}) {
    const int64_t started = began->load(std::memory_order_relaxed);
    if (started != 0) longest = std::max(longest, now - started);
  }
  return longest / 1'000'000;
}

AofWriter::Counters AofWriter::counters() const {
  Counters c;
  c.file_size = file_size_.load(std::memory_order_relaxed);
  c.writes = writes_.load(std::memory_order_relaxed);
  c.write_errors = write_errors_.load(std::memory_order_relaxed);
  c.fsyncs = fsyncs_.load(std::memory_order_relaxed);
  c.fsync_errors = fsync_errors_.load(std::memory_order_relaxed);
  // A sync that is slow right now counts already; when it ends it is counted for good.
  c.delayed_fsync = delayed_fsync_.load(std::memory_order_relaxed) + (SyncIsSlow() ? 1 : 0);
  c.revivals = revivals_.load(std::memory_order_relaxed);
  return c;
}

void AofWriter::Run() {
  for (bool first = true; !gave_up_; first = false) {
    if (first || state() == State::kDiskFull) {
      const std::lock_guard<std::mutex> pen(pen_);
      KeepSpareSpace(file_.size);
    }
    // Read before what is published: everything published before Stop is seen.
    const bool draining = stopping();
    if (!draining && fsync() == AppendFsync::kAlways) AwaitCompany();
    const Lsn published = tail_->published();
    // Looked at after what is published, so that nothing appended after Hold is written.
    if (published > written() && (draining || !held())) {
      const std::lock_guard<std::mutex> pen(pen_);
      if (published > written()) WriteGroup(published);
    }
    const bool drained = draining && (gave_up_ || written() == tail_->published());
    if (SyncDue(drained)) Sync();
    if (RequestReady()) {
      // Nobody writes during a rotation: what can be synced before is.
      const bool rotates = request_.load(std::memory_order_seq_cst)->kind == Request::Kind::kRotate;
      if (rotates && state() == State::kOk && durable() != written()) Sync();
      const std::lock_guard<std::mutex> pen(pen_);
      ServeRequest();
      KeepSpareSpace(file_.size);
    }
    if (drained) break;
    Rest();
  }
  {
    // A failure leaves zeros, which are valid.
    const std::lock_guard<std::mutex> pen(pen_);
    reserved_.Release(file_.file.get(), file_.size).IgnoreError();
    spare_.Release(file_.file.get(), file_.size);
  }
  if (gave_up_ || state() == State::kPoisoned) {
    LOG(ERROR) << "shard " << options_.shard << ": " << file_.path << ": the log ended with "
               << tail_->published() - durable() << " bytes that are not known to be on disk";
  }
  const std::lock_guard<std::mutex> lock(wait_mutex_);
  ended_ = true;
  if (Request* const request = request_.exchange(nullptr); request != nullptr) {
    request->status = absl::CancelledError("the log is being closed");
    request->done = true;
  }
  wait_changed_.notify_all();
}

void AofWriter::Rest() {
  // With a sync ahead it wakes up by itself, and the loop need not tell of what it writes.
  const bool awaits = AwaitsSync();
  parker_.Prepare(awaits ? Parker::kNap : Parker::kSleep);
  const bool work = tail_->published() > written() && !held();
  if (stopping() || work || RequestReady() || SyncDue(/*draining=*/false) || AwaitsSync() != awaits) {
    parker_.Cancel();
    return;
  }
  std::chrono::nanoseconds limit(-1);
  if (awaits) {
    limit = std::max<std::chrono::nanoseconds>(last_sync_ + options_.sync_interval - Clock::now(),
                                               std::chrono::nanoseconds(0));
  }
  if (state() == State::kDiskFull) limit = awaits ? std::min(limit, kSpaceCheck) : kSpaceCheck;
  parker_.Park(limit);
}

void AofWriter::AwaitCompany() {
  const Lsn published = tail_->published();
  if (published == written() || state() != State::kOk || RequestReady()) return;
  const std::optional<GroupCommit::Wait> wait = group_commit_.Company(published, Clock::now());
  if (!wait) return;
  company_.store(wait->until, std::memory_order_seq_cst);
  while (true) {
    parker_.Prepare(Parker::kPause);
    const Clock::duration left = wait->limit - Clock::now();
    if (tail_->published() >= wait->until || stopping() || left <= Clock::duration::zero()) break;
    parker_.Park(left);
  }
  parker_.Cancel();
  company_.store(kNoCompany, std::memory_order_seq_cst);
  group_commit_.Waited(tail_->published(), Clock::now());
}

void AofWriter::WriteGroup(Lsn published) {
  // Of a try that failed elsewhere something may be left. (If this fails too, the same bytes are written over it.)
  if (handed_back_.load(std::memory_order_relaxed)) TruncateFile().IgnoreError();
  Gather(published);
  if (!WriteUntilDone()) return;
  FinishGroup();
  handed_back_.store(false, std::memory_order_seq_cst);
  if (state() == State::kWriteFails) {
    LOG(WARNING) << "shard " << options_.shard << ": writing to " << file_.path << " works again";
    SetState(State::kOk, "");
    KeepSpareSpace(file_.size);
  }
}

void AofWriter::KeepSpareSpace(uint64_t end) {
  const absl::Status status = spare_.Keep(file_.file.get(), end);
  if (status.ok() && state() == State::kDiskFull) {
    LOG(WARNING) << "shard " << options_.shard << ": writing to " << file_.path << " works again";
    SetState(State::kOk, "", /*from=*/State::kDiskFull);
  } else if (!status.ok() && state() == State::kOk) {
    write_errors_.fetch_add(1, std::memory_order_relaxed);
    LOG(ERROR) << "shard " << options_.shard
               << ": writes are refused until the disk has free space: " << status.message() << SeeRunbook("disk-full");
    SetState(State::kDiskFull, WriteFailure(status), /*from=*/State::kOk);
    parker_.Wake(Parker::kPause);
  }
}

std::string AofWriter::WriteFailure(const absl::Status& status) const {
  return "MISCONF Errors writing to the AOF file of shard " + std::to_string(options_.shard) + ": " +
         std::string(status.message()) + SeeRunbook("disk-full");
}

absl::Status AofWriter::TruncateFile() {
  const absl::Status status = file_.file->Truncate(file_.size);
  if (status.ok()) {
    reserved_.Forget();
    spare_.Forget();
  }
  return status;
}

bool AofWriter::WriteUntilDone() {
  int tries_when_stopping = 0;
  uint64_t failures = 0;
  std::chrono::nanoseconds pause = options_.retry_first;
  dropped_ = false;
  while (true) {
    const absl::Status status = PutGroup();
    if (status.ok()) return true;
    write_errors_.fetch_add(1, std::memory_order_relaxed);
    // Logged at 1, 2, 4, … failures in a row.
    if (std::has_single_bit(++failures)) {
      LOG(ERROR) << "shard " << options_.shard << ": writing " << group_size_ << " bytes at offset " << file_.size
                 << " failed, will be tried again (" << failures << " so far): " << status.message()
                 << SeeRunbook("disk-full");
    }
    // Back to the last whole record. If this fails too, the same bytes go to the same place later, which is as good.
    if (const absl::Status cut = TruncateFile(); !cut.ok() && failures == 1) {
      LOG(ERROR) << "shard " << options_.shard << ": truncating to " << file_.size << " failed: " << cut.message();
    }
    if (state() != State::kPoisoned) SetState(State::kWriteFails, WriteFailure(status));
    ServeRequest();
    if (dropped_) return false;
    if (!TryAgain(status, &tries_when_stopping, &pause)) return false;
  }
}

bool AofWriter::TryAgain(const absl::Status& status, int* tries_when_stopping, std::chrono::nanoseconds* pause) {
  if (stopping() && ++*tries_when_stopping >= kTriesWhenStopping) {
    Note(status);
    gave_up_ = true;
    return false;
  }
  parker_.Prepare(Parker::kPause);
  // An end is a reason to try at once, but not to spin.
  if ((stopping() && *tries_when_stopping <= 1) || RequestReady()) {
    parker_.Cancel();
  } else {
    parker_.Park(*pause);
  }
  *pause = Backoff<std::chrono::nanoseconds>{options_.retry_first, options_.retry_last}.Next(*pause);
  return true;
}

bool AofWriter::SyncAsked() const {
  if (durable() == written() || state() == State::kPoisoned) return false;
  const Lsn asked = sync_asked_.load(std::memory_order_seq_cst);
  return asked > durable() && asked <= written();
}

bool AofWriter::SyncDue(bool draining) const {
  if (durable() == written() || state() == State::kPoisoned) return false;
  if (draining || fsync() == AppendFsync::kAlways || SyncAsked()) return true;
  return fsync() == AppendFsync::kEverySec && Clock::now() >= last_sync_ + options_.sync_interval;
}

void AofWriter::Sync() {
  const Lsn reached = written();
  const Clock::time_point started = Clock::now();
  sync_started_.store(Nanos(started), std::memory_order_seq_cst);
  // The loop may have counted on this thread just before.
  if (fsync() != AppendFsync::kAlways && tail_->published() > written()) stand_in_.Wake(Parker::kSleep);
  const absl::Status status = file_.file->Sync();
  sync_started_.store(0, std::memory_order_seq_cst);  // before looking whether somebody has asked for room
  last_sync_ = Clock::now();
  const Clock::duration took = last_sync_ - started;
  if (took > options_.slow_sync && fsync() == AppendFsync::kEverySec) {
    delayed_fsync_.fetch_add(1, std::memory_order_relaxed);
    LOG(WARNING) << "shard " << options_.shard << ": a sync of " << file_.path << " took "
                 << std::chrono::duration_cast<std::chrono::milliseconds>(took).count()
                 << " ms; writes were delayed. Is the disk busy?";
  }
  if (status.ok()) {
    fsyncs_.fetch_add(1, std::memory_order_relaxed);
    group_commit_.Synced(durable(), reached, tail_->published(), took, last_sync_);
    durable_.store(reached, std::memory_order_seq_cst);
    WakeWaiters();
    if (!options_.on_durable) return Progress();
    ReportRoom();
    options_.on_durable(options_.shard, reached);
    return;
  }
  fsync_errors_.fetch_add(1, std::memory_order_relaxed);
  Note(status);
  const std::string why =
      "Errors syncing the AOF file of shard " + std::to_string(options_.shard) + ": " + std::string(status.message());
  const bool fatal = fsync() == AppendFsync::kAlways;
  LOG(ERROR) << why << "; records from LSN " << durable() << " to " << reached << " may not be on disk"
             << (fatal ? "" : "; writes are disabled until the storage shard's AOF has been rewritten")
             << SeeRunbook("failed-sync");
  SetState(State::kPoisoned, "MISCONF " + why +
                                 "; writes are disabled until the storage shard's AOF has been rewritten" +
                                 SeeRunbook("failed-sync"));
  if (fatal && options_.on_fatal) options_.on_fatal(why);
}

void AofWriter::SetState(State state, std::string reason, std::optional<State> from) {
  {
    const std::lock_guard<std::mutex> lock(reason_mutex_);
    const State before = state_.load(std::memory_order_relaxed);
    if ((before == state && reason_ == reason) || before != from.value_or(before)) return;
    reason_ = std::move(reason);
    if (!reason_.empty()) last_reason_ = reason_;
    state_.store(state, std::memory_order_seq_cst);
  }
  WakeWaiters();
  Progress();
}

void AofWriter::Progress() {
  if (options_.on_progress) options_.on_progress(options_.shard);
}

void AofWriter::ReportRoom() {
  if (room_asked_.load(std::memory_order_seq_cst) && room_asked_.exchange(false, std::memory_order_seq_cst)) Progress();
}

void AofWriter::Note(const absl::Status& status) {
  if (!status.ok() && result_.ok()) result_ = status;
}

}  // namespace skein::storage

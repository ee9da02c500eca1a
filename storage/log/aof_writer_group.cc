// Groups of records on their way to the file: written by a loop, by the stand-in, or by the writer thread.

#include <algorithm>
#include <chrono>
#include <string>

#include "glog/logging.h"
#include "storage/base/lock_probe.h"
#include "storage/base/spin_pause.h"
#include "storage/log/aof_writer.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

// A group is closed once it holds this much, so that what is durable moves on under any load.
constexpr uint64_t kGroupLimit = 16u << 20;
// More than this at once the loop leaves to the writer thread: its clients would notice.
constexpr uint64_t kMostHere = 1u << 20;
// A write of the loop that takes longer is one that waited for the disk. Others write then for so many times as long,
// so that a slow disk never has more than a small part of the loop's time.
constexpr std::chrono::milliseconds kPatience(5);
constexpr int kRespite = 10;
// How long a loop spins while another thread holds the pen.
constexpr std::chrono::microseconds kOtherWrite(40);
// Records so far apart are found again by the index of places.
constexpr uint64_t kPlaceStep = 256u << 10;

}  // namespace

// ---- A loop --------------------------------------------------------------------------------------------------------

AofWriter::LoopWrite AofWriter::WriteHere(BlockingSection blocking) {
  const Lsn wanted = tail_->published();
  if (written() >= wanted) return LoopWrite::kWritten;
  if (fsync() == AppendFsync::kAlways || syncing()) return LoopWrite::kNotWritten;
  std::unique_lock<std::mutex> pen(pen_, std::try_to_lock);
  if (!pen.owns_lock()) {
    NoteLockStep(LockStep::kWait, &pen_);
    // Another loop's write ends sooner than the writer thread would wake up.
    const Clock::time_point deadline = Clock::now() + kOtherWrite;
    while (written() < wanted && !pen.try_lock()) {
      if (Clock::now() > deadline) return LoopWrite::kNotWritten;
      for (int i = 0; i < 8; ++i) SpinPause();
    }
  }
  if (written() >= wanted) return LoopWrite::kWritten;
  const Lsn published = tail_->published();
  // Looked at after what is published: as in Run.
  if (!MayStandIn() || published - written() > kMostHere) return LoopWrite::kNotWritten;
  const Clock::time_point began = Clock::now();
  if (began < slow_until_) return LoopWrite::kNotWritten;
  NoteLockStep(LockStep::kLockLatch, &pen_);
  Gather(published);
  absl::Status put;
  const bool on_loop = blocking([&] { put = PutGroup(); });
  NoteLockStep(LockStep::kUnlockLatch, &pen_);
  if (!EndTry(put)) return on_loop ? LoopWrite::kNotWritten : LoopWrite::kLoopMoved;
  const Clock::duration took = Clock::now() - began;
  if (took > kPatience) slow_until_ = began + kRespite * took;
  // The writer thread is to sync it, now or later.
  if (sync_asked_.load(std::memory_order_seq_cst) > durable()) {
    parker_.Wake(Parker::kNap);
  } else if (fsync() == AppendFsync::kEverySec) {
    parker_.Wake(Parker::kSleep);
  }
  return on_loop ? LoopWrite::kWritten : LoopWrite::kLoopMoved;
}

// ---- The stand-in --------------------------------------------------------------------------------------------------

void AofWriter::RunStandIn() {
  while (!stand_in_ends_.load(std::memory_order_seq_cst)) {
    stand_in_.Prepare(Parker::kSleep);
    if (!stand_in_ends_.load(std::memory_order_seq_cst) && !StandInNeeded()) {
      stand_in_.Park(std::chrono::nanoseconds(-1));
      continue;
    }
    stand_in_.Cancel();
    const std::lock_guard<std::mutex> pen(pen_);
    const Lsn published = tail_->published();
    if (!StandInNeeded()) continue;
    Gather(published);
    EndTry(PutGroup());
  }
}

// ---- With the pen --------------------------------------------------------------------------------------------------

bool AofWriter::ReuseTail() {
  const std::unique_lock<std::mutex> pen(pen_, std::try_to_lock);
  if (!pen.owns_lock() || !MayStandIn()) return false;
  tail_->Reuse();
  return true;
}

bool AofWriter::EndTry(const absl::Status& put) {
  if (put.ok()) {
    FinishGroup();
    return true;
  }
  // The writer thread tries the same again, and says what is wrong.
  write_errors_.fetch_add(1, std::memory_order_relaxed);
  tail_->Rewind();
  handed_back_.store(true, std::memory_order_seq_cst);
  parker_.Wake(Parker::kNap);
  return false;
}

absl::Status AofWriter::PutGroup() {
  const auto now = std::chrono::duration_cast<std::chrono::nanoseconds>(Clock::now().time_since_epoch());
  write_started_.store(now.count(), std::memory_order_relaxed);
  absl::Status status = file_.file->WriteAt(file_.size, group_);
  if (status.ok() && fsync() == AppendFsync::kAlways) {
    reserved_.Renew(file_.file.get(), file_.size + group_size_, group_size_);
  }
  if (status.ok()) KeepSpareSpace(file_.size + group_size_);
  write_started_.store(0, std::memory_order_relaxed);
  return status;
}

void AofWriter::FinishGroup() {
  writes_.fetch_add(1, std::memory_order_relaxed);
  if (noted_salt_ != file_.salt || written() - noted_ >= kPlaceStep) {
    noted_ = written();
    noted_salt_ = file_.salt;
    places_.Note({.lsn = noted_, .offset = file_.size, .salt = noted_salt_});
  }
  file_.size += group_size_;
  file_.marked = group_durable_;
  file_size_.store(file_.size, std::memory_order_relaxed);
  tail_->Release();
  written_.store(group_end_, std::memory_order_seq_cst);
  WakeWaiters();
  if (options_.on_written) options_.on_written(options_.shard, group_end_);
  ReportRoom();
}

// Collects whole records up to `published` and fills in their checksums.
void AofWriter::Gather(Lsn published) {
  group_.clear();
  group_size_ = 0;
  group_durable_ = durable();
  if (group_durable_ != file_.marked) {
    EncodeMark({.position = written(), .durable = group_durable_, .salt = file_.salt}, mark_);
    AddPiece(mark_, kMarkSize);
  }
  while (tail_->cursor() < published && group_size_ < kGroupLimit) {
    const LogTail::Piece head = tail_->Peek(published);
    DCHECK_GE(head.size, kRecordHeaderSize) << "the loop keeps a header in one piece";
    const uint64_t body_size = RawBodySize(head.data);
    AddPiece(head.data, kRecordHeaderSize);
    tail_->Skip(kRecordHeaderSize);
    uint32_t crc = 0;
    for (uint64_t left = body_size; left > 0;) {
      const LogTail::Piece piece = tail_->Peek(published);
      const size_t n = std::min<uint64_t>(left, piece.size);
      CHECK_GT(n, 0u) << "published in the middle of a record";
      crc = Crc32c({piece.data, n}, crc);
      AddPiece(piece.data, n);
      tail_->Skip(n);
      left -= n;
    }
    SumRecordHeader(head.data, crc);
  }
  group_end_ = tail_->cursor();
}

void AofWriter::AddPiece(char* data, size_t size) {
  group_size_ += size;
  if (!group_.empty() && static_cast<char*>(group_.back().iov_base) + group_.back().iov_len == data) {
    group_.back().iov_len += size;
  } else {
    group_.push_back({data, size});
  }
}

}  // namespace skein::storage

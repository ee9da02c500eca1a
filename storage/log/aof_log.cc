#include "storage/log/aof_log.h"

#include <cstring>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/base/lock_probe.h"
#include "storage/log/effect_text.h"

namespace skein::storage {

void AofLog::Start(AofFile file) {
  CHECK(writer_ == nullptr);
  const Lsn end = file.end;
  tail_.Start(end);
  kicked_ = end;
  set_latest(file.latest);
  SetPosition(end, std::move(file.history));
  writer_ = std::make_unique<AofWriter>(options_, std::move(file), &tail_, std::move(reserved_threads_));
  watermark_->Attach(options_.shard, writer_.get());
}

absl::Status AofLog::Restart(Lsn lsn, std::vector<Reign> history, UnixMillis latest, FileChange change) {
  CHECK(header_ == nullptr && backlog_ == nullptr);
  watermark_->Forget(options_.shard);
  if (absl::Status status = writer_->Restart(lsn, std::move(change)); !status.ok()) return status;
  kicked_ = lsn;
  set_latest(latest);
  SetPosition(lsn, std::move(history));
  return absl::OkStatus();
}

LogContinuation AofLog::Release() {
  Kick();
  return {{end(), history()}, std::move(backlog_), follows(), latest(), dependencies()};
}

void AofLog::Continue(LogContinuation from, uint64_t offset) {
  CHECK_EQ(end(), 0u);
  kicked_ = from.position.end;
  SetPosition(kicked_, std::move(from.position.history));
  writer_->StartAt(kicked_, offset);
  replicated_ = from.follows || !history().empty();
  backlog_ = std::move(from.backlog);
  copied_ = tail_.mark();
  set_follows(from.follows);
  set_latest(from.latest);
  set_dependencies(std::move(from.dependencies));
}

absl::Status AofLog::MayWrite() const {
  if (writer_->state() == AofWriter::State::kOk && pending_bytes() < options_.buffer_limit && !writer_->SyncIsSlow() &&
      watermark_->Blocker(options_.shard) == nullptr) {
    return absl::OkStatus();
  }
  return WhyNot();
}

absl::Status AofLog::WhyNot() const {
  // Asked for before looking again, so that room made in between is either seen here or reported.
  writer_->AskForRoom();
  const AofWriter* const failed =
      writer_->state() != AofWriter::State::kOk ? writer_.get() : watermark_->Blocker(options_.shard);
  if (failed != nullptr) {
    if (provisional_.load(std::memory_order_relaxed)) return absl::OkStatus();
    std::string reason = failed->Reason();
    // Empty if it has just come back.
    if (reason.empty()) return absl::OkStatus();
    absl::Status refusal = absl::FailedPreconditionError(reason);
    // A later change of the state is reported as progress, so the caller asks again.
    const AofWriter::State state = failed->state();
    const bool stores = state == AofWriter::State::kDiskFull || state == AofWriter::State::kOk;
    return stores ? MarkStillStores(std::move(refusal)) : refusal;
  }
  if (pending_bytes() >= options_.buffer_limit) return absl::UnavailableError("the log buffer is full");
  if (writer_->SyncIsSlow()) return absl::UnavailableError("a sync of the log is slow");
  return absl::OkStatus();
}

void AofLog::AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) {
  if (header_ == nullptr) {
    header_ = tail_.Reserve(kRecordHeaderSize);
    tail_.Advance(header_ + kRecordHeaderSize);
    OpenHeader(header_, db, slot);
  }
  if (NoteEffect(db, slot, effect)) [[unlikely]]
    Encode({"SELECT", std::to_string(db)});
  Encode(effect);
}

void AofLog::Encode(const LoggedEffect& effect) {
  const size_t bound = EffectBound(effect);
  if (bound <= tail_.room() || bound <= LogTail::kContiguous) {
    tail_.Advance(PutEffect(tail_.Reserve(bound), effect));
    return;
  }
  std::string room(2 * kEffectFrame + effect.name.size() + effect.event.size(), '\0');
  char* const frame = room.data();
  char* const name = PutNumber(frame, '*', effect.words());
  tail_.Write({frame, static_cast<size_t>(PutEffectName(name, effect) - frame)});
  tail_.Write("\r\n");
  effect.ForEachArgument([&](std::string_view word) {
    tail_.Write({frame, static_cast<size_t>(PutNumber(frame, '$', word.size()) - frame)});
    const auto write = [this](std::string_view piece) { tail_.Write(piece); };
    effect.disposable ? CopyOnce(word, write) : write(word);
    tail_.Write("\r\n");
  });
}

Lsn AofLog::EndRecord(UnixMillis time) {
  if (header_ == nullptr) return 0;
  const Lsn start = end();
  const Lsn position = CloseHeader(time, tail_.position() - start, std::exchange(header_, nullptr));
  ShareLargeRecord(start);
  return position;
}

void AofLog::AppendTime(UnixMillis now) {
  // Whoever saves a shard whose writes are off relies on its log to stand still.
  if (writer_->state() == AofWriter::State::kOk) RecordLog::AppendTime(now);
}

void AofLog::Publish() {
  const Lsn end = this->end();
  if (end == kicked_) return;
  kicked_ = end;
  if (backlog_ != nullptr) CopyToBacklog();
  tail_.Publish(end);
}

void AofLog::Kick() {
  Publish();
  if (writer_->written() < kicked_) writer_->Nudge();
}

void AofLog::Recycle() {
  if (end() == kicked_ && writer_->ReuseTail() && backlog_ != nullptr) copied_ = tail_.mark();
}

void AofLog::Write(BlockingSection blocking) {
  if (writer_->WriteHere(blocking) == AofWriter::LoopWrite::kNotWritten) writer_->Nudge();
  NoteLockStep(LockStep::kResume);
}

// ---- Replication ---------------------------------------------------------------------------------------------------

// The writer finds a header in one piece, and fills in its checksums.
void AofLog::Store(RecordKind /*kind*/, std::string_view record, bool disposable) {
  DCHECK(header_ == nullptr) << "inside a record";
  char* const header = tail_.Reserve(kRecordHeaderSize);
  std::memcpy(header, record.data(), kRecordHeaderSize);
  tail_.Advance(header + kRecordHeaderSize);
  const auto write = [this](std::string_view piece) { tail_.Write(piece); };
  disposable ? CopyOnce(record.substr(kRecordHeaderSize), write) : write(record.substr(kRecordHeaderSize));
  ShareLargeRecord(end());
}

void AofLog::KeepBacklog(uint64_t bytes) {
  if (bytes == 0) {
    backlog_.reset();
  } else if (backlog_ != nullptr) {
    backlog_->set_limit(bytes);
  } else {
    Kick();
    backlog_ = std::make_unique<Backlog>(end(), bytes);
    copied_ = tail_.mark();
    replicated_ = true;
  }
}

// Before they are published: from then on they are the writer's, which changes them.
void AofLog::CopyToBacklog() {
  tail_.ReadFrom(&copied_, end(), [this](std::string_view piece) { backlog_->Stage(piece); });
  backlog_->Expose();
}

void AofLog::ShareWithBacklog(Lsn body) {
  tail_.ReadFrom(&copied_, body, [this](std::string_view piece) { backlog_->Stage(piece); });
  tail_.ReadFrom(&copied_, tail_.position(), [this](std::string_view piece) {
    std::shared_ptr<const char> shared = LogTail::Share(copied_, piece);
    shared != nullptr ? backlog_->StageShared(std::move(shared), piece.size()) : backlog_->Stage(piece);
  });
  backlog_->Expose();
}

}  // namespace skein::storage

#include "node/replication/send/flow_streamer.h"

#include <utility>
#include <vector>

#include "node/replication/send/snapshot_writer.h"
#include "node/replication/wire/flow_frame.h"
#include "node/util/clock.h"
#include "storage/base/kill_point.h"

namespace skein::node {
namespace {

constexpr size_t kPiece = 256u << 10;

// NotFound would tell the sender that nothing has been sent.
absl::Status AfterSending(const absl::Status& status) {
  return absl::IsNotFound(status) ? absl::UnavailableError(status.message()) : status;
}

}  // namespace

FlowStreamer::FlowStreamer(FlowChannel* channel, storage::Flows* flows, Job job, storage::Thread thread)
    : channel_(channel), flows_(flows), job_(std::move(job)), to_(job_.to), thread_(std::move(thread)) {
  thread_.Run([this] { Run(); });
}

FlowStreamer::~FlowStreamer() {
  Cancel();
  thread_.Join();
}

void FlowStreamer::Cancel() {
  const std::lock_guard lock(mutex_);
  cancelled_.store(true, std::memory_order_release);
  if (stream_ != nullptr) stream_->Cancel();
  if (records_ != nullptr) records_->Cancel();
  if (job_.spill != nullptr) job_.spill->Cancel();
  commit_.Cancel();
}

absl::Status FlowStreamer::AwaitLimit(storage::Lsn lsn) {
  return commit_.Await({&lsn, 1}, [deadline_ms = ReadMonoMs() + job_.timeout_ms] {
    if (ReadMonoMs() < deadline_ms) return absl::OkStatus();
    return absl::UnavailableError("its data was not committed within repl-timeout");
  });
}

void FlowStreamer::Run() {
  absl::StatusOr<storage::Lsn> reached =
      !job_.records ? SendSnapshot() : (job_.spill != nullptr ? SendFromSpill() : SendRecords());
  std::unique_ptr<storage::LogCursor> records;
  {
    const std::lock_guard lock(mutex_);
    records.swap(records_);
  }
  records.reset();  // may delete files
  job_.done(std::move(reached));
}

absl::Status FlowStreamer::WriteHead() { return job_.head.empty() ? absl::OkStatus() : Write(job_.head); }

absl::Status FlowStreamer::WriteRecords(storage::Lsn lsn, std::string_view bytes) {
  if (absl::Status status = AwaitLimit(lsn + bytes.size()); !status.ok()) return status;
  std::string frame;
  // A large record is more than a frame may hold; the replica puts it together.
  for (size_t at = 0; at < bytes.size(); at += kPiece) {
    const std::string_view part = bytes.substr(at, kPiece);
    const iovec piece{const_cast<char*>(part.data()), part.size()};
    frame.resize(kRecordsHeadSize);
    EncodeRecordsHead(lsn + at, &piece, 1, frame.data());
    if (absl::Status status = Write(frame.append(part)); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status FlowStreamer::OpenFiles(storage::Lsn from) {
  if (records_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<storage::LogCursor>> cursor = flows_->OpenCursor(job_.shard, from);
  if (!cursor.ok()) return cursor.status();
  const std::lock_guard lock(mutex_);
  records_ = *std::move(cursor);
  return cancelled_.load(std::memory_order_relaxed) ? absl::CancelledError("cancelled") : absl::OkStatus();
}

absl::StatusOr<storage::Lsn> FlowStreamer::SendRecords() {
  if (absl::Status status = OpenFiles(job_.from); !status.ok()) return status;
  if (absl::Status status = WriteHead(); !status.ok()) return status;
  return SendFromFiles();
}

absl::StatusOr<storage::Lsn> FlowStreamer::SendFromFiles() {
  while (true) {
    const storage::Lsn at = records_->lsn();
    const absl::StatusOr<std::string_view> bytes = records_->Next(to_.load(), kPiece);
    if (!bytes.ok()) return AfterSending(bytes.status());
    if (bytes->empty()) return at;
    if (absl::Status status = WriteRecords(at, *bytes); !status.ok()) return status;
  }
}

absl::StatusOr<storage::Lsn> FlowStreamer::SendFromSpill() {
  std::vector<char> bytes;
  for (storage::Lsn at = job_.from;; at += bytes.size()) {
    if (absl::Status status = job_.spill->Read(&bytes); !status.ok()) return AfterSending(status);
    if (bytes.empty()) return at;
    if (absl::Status status = WriteRecords(at, {bytes.data(), bytes.size()}); !status.ok()) return status;
  }
}

absl::Status FlowStreamer::WriteSnapshot(storage::SnapshotStream& stream, const std::atomic<storage::Lsn>& begun) {
  // If there is an AOF, rewrites must not remove the records that follow the snapshot.
  bool first = true;
  const auto hold_files = [&] {
    if (std::exchange(first, false)) OpenFiles(begun.load()).IgnoreError();
    if (records_ != nullptr) records_->HoldNewFiles();
  };
  const auto pressed = [&] { return stream.writes_will_wait(); };
  SnapshotWriter writer({channel_, job_.timeout_ms, &cancelled_, job_.dir, job_.name, hold_files, pressed});
  absl::Status status = stream.Read([&](std::string_view bytes) {
    hold_files();
    for (size_t i = 0; i < bytes.size(); i += kPiece) {
      if (absl::Status s = writer.Write(EncodeFrame(FrameType::kSnapshot, bytes.substr(i, kPiece))); !s.ok()) return s;
      storage::KillPoint("flow.base-piece");
    }
    return absl::OkStatus();
  });
  if (status.ok()) status = AwaitLimit(begun.load());
  if (status.ok()) status = writer.Write(EncodeSnapshotEnd(begun.load()));
  return status.ok() ? writer.Flush() : status;
}

absl::StatusOr<storage::Lsn> FlowStreamer::SendSnapshot() {
  if (absl::Status status = WriteHead(); !status.ok()) return status;
  auto begun = std::make_shared<std::atomic<storage::Lsn>>(0);
  std::unique_ptr<storage::SnapshotStream> stream = flows_->StreamSnapshot(
      job_.shard, [begun, on_begin = job_.on_begin](storage::Shard&, absl::StatusOr<storage::Lsn> lsn) {
        if (!lsn.ok()) return;
        begun->store(*lsn);
        on_begin(*lsn);
      });
  {
    const std::lock_guard lock(mutex_);
    if (cancelled_.load(std::memory_order_relaxed)) return absl::CancelledError("cancelled");
    stream_ = stream.get();
  }
  absl::Status status = WriteSnapshot(*stream, *begun);
  if (status.ok()) storage::KillPoint("flow.base-sent");
  {
    const std::lock_guard lock(mutex_);
    stream_ = nullptr;
  }
  stream.reset();
  if (status.ok() && !extended()) return begun->load();
  if (status.ok()) status = OpenFiles(begun->load());
  if (!status.ok()) return AfterSending(status);
  return SendFromFiles();
}

}  // namespace skein::node

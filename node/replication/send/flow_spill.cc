#include "node/replication/send/flow_spill.h"

#include <algorithm>
#include <span>
#include <utility>

#include "glog/logging.h"

namespace skein::node {
namespace {

constexpr size_t kSpillPiece = storage::Backlog::kBlockSize;
// With so much waiting for the disk, Take takes nothing.
constexpr uint64_t kMostQueuedBytes = uint64_t{16} << 20;

}  // namespace

FlowSpill::FlowSpill(std::string dir, std::string name, storage::Thread thread)
    : name_(std::move(name)), file_(std::move(dir)), thread_(std::move(thread)) {
  thread_.Run([this] { Run(); });
}

FlowSpill::~FlowSpill() {
  Cancel();
  thread_.Join();
}

void FlowSpill::Cancel() {
  const storage::MutexLock lock(&mutex_);
  cancelled_ = true;
  changed_.SignalAll();
}

void FlowSpill::Take(storage::Backlog::Cursor* cursor) {
  if (cursor->lag() < kSpillPiece) return;
  {
    const storage::MutexLock lock(&mutex_);
    if (exhausted_ || refused_ || queued_bytes_ >= kMostQueuedBytes) return;
  }
  // Not beyond the present end, which a script on another loop may move on.
  for (const storage::Lsn end = cursor->lsn() + cursor->lag(); cursor->lsn() < end;) {
    iovec piece;
    cursor->Peek(&piece, 1, end - cursor->lsn());
    const char* const data = static_cast<const char*>(piece.iov_base);
    std::vector<char> bytes(data, data + piece.iov_len);
    {
      const storage::MutexLock lock(&mutex_);
      if (exhausted_) return;
      queued_bytes_ += bytes.size();
      queue_.push_back(std::move(bytes));
    }
    cursor->Skip(piece.iov_len);
  }
  changed_.SignalAll();
}

absl::Status FlowSpill::Read(std::vector<char>* bytes) {
  uint64_t offset = 0, size = 0;
  {
    const storage::MutexLock lock(&mutex_);
    while (!cancelled_ && read_ == written_ && writing_) changed_.Wait(&mutex_);
    if (cancelled_) return absl::CancelledError("cancelled");
    if (read_ == written_) {
      ReadQueued(bytes);
      return absl::OkStatus();
    }
    offset = read_;
    size = std::min<uint64_t>(written_ - read_, 2 * kSpillPiece);
    read_ += size;
  }
  bytes->resize(size);
  return file_.Read(offset, bytes);
}

void FlowSpill::ReadQueued(std::vector<char>* bytes) {
  if (queue_.empty()) {
    exhausted_ = true;
    bytes->clear();
    return;
  }
  *bytes = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= bytes->size();
}

void FlowSpill::Run() {
  while (true) {
    std::span<const char> bytes;  // Read leaves them in the queue while writing_ is set
    uint64_t offset = 0;
    {
      const storage::MutexLock lock(&mutex_);
      while (!cancelled_ && (refused_ || queue_.empty())) changed_.Wait(&mutex_);
      if (cancelled_) break;
      writing_ = true;
      bytes = queue_.front();
      offset = written_;
    }
    const absl::Status status = file_.Write(offset, bytes);
    LOG_IF(WARNING, !status.ok()) << name_ << ": cannot use a temporary file in " << file_.dir() << ": "
                                  << status.message()
                                  << "; its records wait in memory, up to client-output-buffer-limit replica";
    const storage::MutexLock lock(&mutex_);
    writing_ = false;
    refused_ = !status.ok();
    if (status.ok()) {
      written_ += bytes.size();
      queued_bytes_ -= bytes.size();
      queue_.pop_front();
    }
    changed_.SignalAll();
  }
  file_.Discard();  // here, because the loop closes it
  ended_.store(true);
}

}  // namespace skein::node

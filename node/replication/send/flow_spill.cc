#include "node/replication/send/flow_spill.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "glog/logging.h"

namespace skein::node {
namespace {

constexpr size_t kSpillPiece = storage::Backlog::kBlockSize;
// With so much waiting for the disk, Take takes nothing.
constexpr uint64_t kMostQueuedBytes = uint64_t{16} << 20;

}  // namespace

FlowSpill::FlowSpill(std::string dir, std::string name)
    : name_(std::move(name)), file_(std::move(dir)), thread_([this] { Run(); }) {}

FlowSpill::~FlowSpill() {
  Cancel();
  thread_.join();
}

void FlowSpill::Cancel() {
  const std::lock_guard lock(mutex_);
  cancelled_ = true;
  changed_.notify_all();
}

void FlowSpill::Take(storage::Backlog::Cursor* cursor) {
  if (cursor->lag() < kSpillPiece) return;
  {
    const std::lock_guard lock(mutex_);
    if (exhausted_ || refused_ || queued_bytes_ >= kMostQueuedBytes) return;
  }
  // Not beyond the present end, which a script on another loop may move on.
  for (const storage::Lsn end = cursor->lsn() + cursor->lag(); cursor->lsn() < end;) {
    iovec piece;
    cursor->Peek(&piece, 1, end - cursor->lsn());
    const char* const data = static_cast<const char*>(piece.iov_base);
    std::vector<char> bytes(data, data + piece.iov_len);
    {
      const std::lock_guard lock(mutex_);
      if (exhausted_) return;
      queued_bytes_ += bytes.size();
      queue_.push_back(std::move(bytes));
    }
    cursor->Skip(piece.iov_len);
  }
  changed_.notify_all();
}

absl::Status FlowSpill::Read(std::vector<char>* bytes) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return cancelled_ || read_ < written_ || !writing_; });
  if (cancelled_) return absl::CancelledError("cancelled");
  if (read_ < written_) {
    const uint64_t offset = read_, size = std::min<uint64_t>(written_ - read_, 2 * kSpillPiece);
    read_ += size;
    lock.unlock();
    bytes->resize(size);
    return file_.Read(offset, bytes);
  }
  if (queue_.empty()) {
    exhausted_ = true;
    bytes->clear();
    return absl::OkStatus();
  }
  *bytes = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= bytes->size();
  return absl::OkStatus();
}

void FlowSpill::Run() {
  pthread_setname_np(pthread_self(), "flow-spill");
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return cancelled_ || (!refused_ && !queue_.empty()); });
    if (cancelled_) break;
    writing_ = true;
    const std::vector<char>& bytes = queue_.front();
    const uint64_t offset = written_;
    lock.unlock();
    const absl::Status status = file_.Write(offset, bytes);
    LOG_IF(WARNING, !status.ok()) << name_ << ": cannot use a temporary file in " << file_.dir() << ": "
                                  << status.message()
                                  << "; its records wait in memory, up to client-output-buffer-limit replica";
    lock.lock();
    writing_ = false;
    refused_ = !status.ok();
    if (status.ok()) {
      written_ += bytes.size();
      queued_bytes_ -= bytes.size();
      queue_.pop_front();
    }
    changed_.notify_all();
  }
  lock.unlock();
  file_.Discard();  // here, because the loop closes it
  ended_.store(true);
}

}  // namespace skein::node

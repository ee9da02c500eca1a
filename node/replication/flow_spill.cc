#include "node/replication/flow_spill.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/base/file.h"

namespace skein::node {
namespace {

constexpr size_t kSpillPiece = storage::Backlog::kBlockSize;
// With so much waiting for the disk, Take takes nothing.
constexpr uint64_t kMostQueuedBytes = uint64_t{16} << 20;
// The step in which free space is checked, and the space of what has been read is freed.
constexpr uint64_t kSpaceStep = uint64_t{4} << 20;

}  // namespace

FlowSpill::FlowSpill(std::string dir, std::string name)
    : dir_(std::move(dir)), name_(std::move(name)), thread_([this] { Run(); }) {}

FlowSpill::~FlowSpill() {
  Cancel();
  thread_.join();
  if (fd_ >= 0) close(fd_);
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
    return ReadFile(offset, bytes);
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

absl::Status FlowSpill::ReadFile(uint64_t offset, std::vector<char>* bytes) {
  for (size_t done = 0; done < bytes->size();) {
    const ssize_t n = pread(fd_, bytes->data() + done, bytes->size() - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return storage::ErrnoStatus(n == 0 ? EIO : errno, "reading the temporary file in " + dir_);
    done += static_cast<size_t>(n);
  }
  const uint64_t from = freed_.load(), to = (offset + bytes->size()) / kSpaceStep * kSpaceStep;
  if (to > from && fallocate(fd_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(from),
                             static_cast<off_t>(to - from)) == 0) {
    freed_.store(to);
  }
  return absl::OkStatus();
}

absl::Status FlowSpill::Write(const std::vector<char>& bytes, uint64_t offset) {
  if (fd_ < 0) {
    std::string path = storage::JoinPath(dir_, "temp-replica-XXXXXX");
    fd_ = mkostemp(path.data(), O_CLOEXEC);
    if (fd_ < 0 || unlink(path.c_str()) != 0) return storage::ErrnoStatus(errno, "creating it");
  }
  if (offset == 0 || offset / kSpaceStep != (offset + bytes.size()) / kSpaceStep) {
    struct statvfs disk {};
    if (fstatvfs(fd_, &disk) == 0 && uint64_t{disk.f_bavail} * disk.f_frsize < offset - freed_.load() + 2 * kSpaceStep)
      return absl::ResourceExhaustedError("it would take more than half of the free space");
  }
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t n = pwrite(fd_, bytes.data() + done, bytes.size() - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return storage::ErrnoStatus(n == 0 ? EIO : errno, "writing it");
    done += static_cast<size_t>(n);
  }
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
    const absl::Status status = Write(bytes, offset);
    LOG_IF(WARNING, !status.ok()) << name_ << ": cannot use a temporary file in " << dir_ << ": " << status.message()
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
  // Freeing a large file takes long, and the loop closes it.
  if (fd_ >= 0 && ftruncate(fd_, 0) != 0) PLOG(WARNING) << name_ << ": truncating its temporary file";
  ended_.store(true);
}

}  // namespace skein::node

#include "node/http/history_store.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <iterator>
#include <string_view>
#include <utility>

#include "bus/link/frame.h"
#include "bus/link/socket.h"
#include "bus/timeline/file.h"
#include "fmt/format.h"
#include "node/util/clock.h"
#include "storage/base/mutex.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

constexpr size_t kMaxHistoryFileBytes = size_t{16} << 20;
// The file is replaced as a whole, so a larger one is saved less often.
constexpr int64_t kHistoryBytesPerMs = 4;

std::string HistoryFileHeader(std::string_view payload) {
  return fmt::format("SKEIN-HISTORY-1 {:08x}\n", bus::Crc32c(payload.data(), payload.size()));
}

// Returns the payload, or an empty string.
std::string ReadHistoryFile(const std::string& path) {
  const bus::Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return "";
  std::string bytes;
  char buffer[16384];
  while (file.get() >= 0 && bytes.size() < kMaxHistoryFileBytes) {
    const ssize_t size = read(file.get(), buffer, sizeof buffer);
    if (size <= 0) break;
    bytes.append(buffer, static_cast<size_t>(size));
  }
  std::string payload = bytes.substr(bytes.find('\n') + 1);
  if (bytes.starts_with(HistoryFileHeader(payload))) return payload;
  LOG(WARNING) << "ignoring " << path << ": it is damaged or cannot be read; the console's charts start empty";
  return "";
}

}  // namespace

HistoryTime ReadHistoryTime() { return {ReadMonoMs(), storage::WallClock()}; }

struct HistoryStore::Writer {
  // Returns an empty string once the thread is to end.
  std::string AwaitPayload() {
    const storage::MutexLock lock(&mutex);
    while (!stopping && pending.empty()) changed.Wait(&mutex);
    ended = pending.empty();
    changed.SignalAll();
    return std::exchange(pending, {});
  }

  // After an error, the next save is the retry.
  void Run(const std::string& path) {
    for (bool failing = false;;) {
      const std::string payload = AwaitPayload();
      if (payload.empty()) return;
      const absl::Status status = bus::timeline::ReplaceFile(path, HistoryFileHeader(payload) + payload);
      const storage::MutexLock lock(&mutex);
      LOG_IF(WARNING, !status.ok() && !failing && !stopping)
          << "cannot save " << path << ": " << status.message() << "; the console's charts are kept in memory";
      failing = !status.ok();
    }
  }

  storage::Mutex mutex;
  storage::CondVar changed;
  std::string pending ABSL_GUARDED_BY(mutex);
  bool stopping ABSL_GUARDED_BY(mutex) = false;
  bool ended ABSL_GUARDED_BY(mutex) = false;
};

absl::Status HistoryStore::Open(const std::string& path) {
  samples_ = HistorySamples::Decode(ReadHistoryFile(path), ReadHistoryTime());
  writer_ = std::make_shared<Writer>();
  return thread_.Start("history-disk", [writer = writer_, path] { writer->Run(path); });
}

HistoryStore::~HistoryStore() {
  if (!thread_.joinable()) return;
  if (unsaved_) Save();
  Writer& writer = *writer_;
  const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  const storage::MutexLock lock(&writer.mutex);
  writer.stopping = true;
  writer.changed.SignalAll();
  while (!writer.ended && writer.changed.WaitUntil(&writer.mutex, limit)) {
  }
  if (!writer.ended) thread_.Detach();
}

void HistoryStore::Add(HistorySample sample) {
  samples_.Add(std::move(sample));
  unsaved_ = true;
  if (thread_.joinable() && ReadMonoMs() >= save_again_ms_) Save();
}

void HistoryStore::Save() {
  const HistoryTime now = ReadHistoryTime();
  std::string payload = samples_.Encode(now);
  unsaved_ = false;
  save_again_ms_ = now.mono_ms + std::ssize(payload) / kHistoryBytesPerMs;
  Writer& writer = *writer_;
  const storage::MutexLock lock(&writer.mutex);
  writer.pending = std::move(payload);
  writer.changed.SignalAll();
}

}  // namespace skein::node

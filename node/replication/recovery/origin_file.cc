#include "node/replication/recovery/origin_file.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "glog/logging.h"
#include "node/util/clock.h"
#include "storage/folder/layout.h"

namespace skein::node {
namespace {

constexpr char kOriginHeader[] = "skein-data-origin 1";
constexpr char kCacheWord[] = "cache";
constexpr uint64_t kMaxOriginFileSize = 1 << 20;
constexpr int64_t kOriginRetryMs = 1000;

int64_t UnixOffsetMs() { return ReadClockNanos(CLOCK_REALTIME) / 1'000'000 - ReadMonoMs(); }

bool SameButForTime(const DataOrigin& a, const DataOrigin& b) {
  return a.shard_id == b.shard_id && a.primary_id == b.primary_id && a.run_id == b.run_id &&
         a.first_reign() == b.first_reign() && a.source.redis_id == b.source.redis_id &&
         a.source.transient == b.source.transient && a.redis.replid == b.redis.replid;
}

bool SameTime(const DataOrigin& a, const DataOrigin& b) {
  return a.current_ms == b.current_ms && a.redis.offset == b.redis.offset && a.redis.lsn == b.redis.lsn;
}

DataOrigin DecodeOrigin(const std::string& line, const std::vector<storage::Reign>& history, int64_t unix_offset_ms) {
  std::vector<std::string> words = absl::StrSplit(line, ' ');
  const bool from_cache = words.back() == kCacheWord;
  if (from_cache) words.pop_back();
  int64_t unix_ms = 0;
  if ((words.size() != 5 && words.size() != 9) || !absl::SimpleAtoi(words[4], &unix_ms) || unix_ms < 0) return {};
  DataOrigin origin{words[0], words[1], words[2], {}, unix_ms - unix_offset_ms};
  if (from_cache) origin.source.transient = true;
  if (words.size() == 9 && absl::SimpleAtoi(words[7], &origin.redis.offset) &&
      absl::SimpleAtoi(words[8], &origin.redis.lsn)) {
    origin.source.redis_id = words[5];
    origin.redis.replid = words[6];
  }
  if (std::ranges::find(history, words[3], &storage::Reign::IdHex) != history.end()) origin.history = history;
  // Unique writes stay protected, whatever has become of the log.
  return !origin.history.empty() || origin.may_be_unique() ? origin : DataOrigin();
}

}  // namespace

std::string EncodeOrigins(const std::vector<DataOrigin>& origins, int64_t unix_offset_ms) {
  std::string text = absl::StrCat(kOriginHeader, "\n");
  for (const DataOrigin& origin : origins) {
    if (!origin.known() || (origin.history.empty() && !origin.may_be_unique())) {
      text += "-\n";
      continue;
    }
    absl::StrAppend(&text, origin.shard_id, " ", origin.primary_id, " ", origin.run_id, " ", origin.first_reign(), " ",
                    origin.current_ms + unix_offset_ms);
    if (const RedisMark& mark = origin.redis; !origin.source.redis_id.empty())
      absl::StrAppend(&text, " ", origin.source.redis_id, " ", mark.replid, " ", mark.offset, " ", mark.lsn);
    if (origin.source.transient == true) absl::StrAppend(&text, " ", kCacheWord);
    text += "\n";
  }
  return text;
}

std::vector<DataOrigin> DecodeOrigins(std::string_view text, const std::vector<std::vector<storage::Reign>>& histories,
                                      int64_t unix_offset_ms) {
  std::vector<DataOrigin> origins(histories.size());
  const std::vector<std::string> lines = absl::StrSplit(std::string(text), '\n');
  if (lines.size() != histories.size() + 2 || lines.front() != kOriginHeader) return origins;
  for (size_t i = 0; i < origins.size(); ++i) origins[i] = DecodeOrigin(lines[i + 1], histories[i], unix_offset_ms);
  return origins;
}

std::vector<DataOrigin> OriginFile::Load(const storage::DataSetOptions& options, const std::string& path,
                                         const std::vector<std::vector<storage::Reign>>& histories) {
  fs_ = storage::FileSystemOf(options);
  MoveTo({path});
  const absl::StatusOr<std::string> text = fs_->ReadFile(path, kMaxOriginFileSize);
  LOG_IF(WARNING, !text.ok() && !absl::IsNotFound(text.status()))
      << text.status().message()
      << "; as a replica, this node serves no reads and cannot be elected until it has reached its primary";
  return DecodeOrigins(text.value_or(""), histories, UnixOffsetMs());
}

void OriginFile::Save(std::vector<DataOrigin> origins, int64_t period_ms) {
  const int64_t now = ReadMonoMs();
  const bool retries = failing_.load() && now - saved_ms_ >= std::min(period_ms, kOriginRetryMs);
  if (!retries && std::ranges::equal(origins, saved_, SameButForTime) &&
      (now - saved_ms_ < period_ms || std::ranges::equal(origins, saved_, SameTime))) {
    return StartWriter();
  }
  saved_ = std::move(origins);
  saved_ms_ = now;
  {
    const storage::MutexLock lock(&mutex_);
    if (stopped_) return;
    pending_ = EncodeOrigins(saved_, UnixOffsetMs());
    changed_.Signal();
  }
  StartWriter();
}

void OriginFile::MoveTo(const std::vector<std::string>& paths) {
  const storage::MutexLock lock(&mutex_);
  if (std::exchange(paths_, paths) != paths) saved_.clear();
}

void OriginFile::SaveAfterStop(const std::vector<DataOrigin>& origins) {
  {
    const storage::MutexLock lock(&mutex_);
    CHECK(stopped_);
    pending_ = EncodeOrigins(origins, UnixOffsetMs());
  }
  Run();
}

void OriginFile::AfterSave(Done done) {
  absl::Status status;
  {
    const storage::MutexLock lock(&mutex_);
    if (!stopped_ && thread_.joinable() && (writing_ || pending_.has_value()))
      return waiters_.push_back(std::move(done));
    status = pending_.has_value() ? absl::UnavailableError("cannot start the thread that writes it") : last_write_;
  }
  done(status);
}

void OriginFile::StartWriter() {
  const storage::MutexLock lock(&mutex_);
  if (stopped_ || !pending_.has_value() || thread_.joinable() || !start_retry_.Due()) return;
  const absl::Status started = thread_.Start("data-origin", [this] { Run(); });
  if (started.ok()) return;
  LOG(WARNING) << started.message() << "; until then, a crash may leave this node unable to serve reads or be elected";
  start_retry_.OnFailure(storage::kThreadRetry);
}

void OriginFile::Stop() {
  {
    const storage::MutexLock lock(&mutex_);
    stopped_ = true;
  }
  changed_.Signal();
  thread_.Join();
  Run();  // writes what is pending if the thread could never be started
}

void OriginFile::Run() {
  while (true) {
    std::string text;
    std::vector<std::string> paths;
    {
      const storage::MutexLock lock(&mutex_);
      while (!pending_.has_value() && !stopped_) changed_.Wait(&mutex_);
      if (!pending_.has_value()) return;
      text = std::move(*pending_);
      paths = paths_;
      pending_.reset();
      writing_ = true;
    }
    absl::Status status;
    for (const std::string& path : paths) status.Update(fs_->ReplaceFile(path, text));
    LOG_IF(WARNING, !status.ok() && !failing_.load())
        << status.message()
        << "; until this file can be written, a restart may leave this node unable to serve reads or be elected";
    failing_.store(!status.ok());
    std::vector<Done> waiters;
    {
      const storage::MutexLock lock(&mutex_);
      writing_ = false;
      last_write_ = status;
      if (!pending_.has_value()) waiters.swap(waiters_);
    }
    for (const auto& done : waiters) done(status);
  }
}

}  // namespace skein::node

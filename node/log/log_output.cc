#include "node/log/log_output.h"

#include <chrono>
#include <ctime>
#include <utility>

namespace skein::node {
namespace {

int64_t SteadyMs() { return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1); }

}  // namespace

void LogOutput::SetDestinations(std::unique_ptr<LogFile> file, std::unique_ptr<SystemLog> system) {
  const storage::MutexLock lock(&mutex_);
  file_ = std::move(file);
  system_ = std::move(system);
}

void LogOutput::SetFolding(bool on) {
  const storage::MutexLock lock(&mutex_);
  folding_ = on;
}

void LogOutput::SetFormat(LogFormat format) {
  const storage::MutexLock lock(&mutex_);
  format_ = std::move(format);
}

void LogOutput::WriteSummaries(bool all) {
  const storage::MutexLock lock(&mutex_);
  for (const RepeatFilter::Summary& summary : filter_.TakeSummaries(SteadyMs(), all)) {
#if __has_include(<glog/flags.h>)  // glog 0.7
    const google::LogMessageTime time(std::chrono::system_clock::now());
#else
    const double now = std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
    const google::LogMessageTime time(static_cast<std::time_t>(now), now);
#endif
    Write(static_cast<google::LogSeverity>(summary.severity), "log_output.cc", __LINE__, time, summary.text);
  }
}

void LogOutput::send(google::LogSeverity severity, const char* /*full_filename*/, const char* base_filename, int line,
                     const google::LogMessageTime& time, const char* message, size_t length) {
  const storage::MutexLock lock(&mutex_);
  if (folding_ && severity != google::GLOG_FATAL && !filter_.Admit(severity, {message, length}, SteadyMs())) return;
  Write(severity, base_filename, line, time, {message, length});
}

void LogOutput::Write(google::LogSeverity severity, const char* filename, int line, const google::LogMessageTime& time,
                      std::string_view message) {
  // Called only within this function, which the lock analysis cannot see.
  const auto format = [&](std::string_view text) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return format_.Line({severity, filename, line, time, primary_.load(std::memory_order_relaxed), text});
  };
  if (file_ != nullptr) file_->Write(message, format);
  if (system_ != nullptr) system_->Write(severity, message);
}

}  // namespace skein::node

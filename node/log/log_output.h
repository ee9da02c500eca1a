// Receives every message from glog, folds repetitions, and writes the rest to the log file and to syslog. Any thread.
#ifndef SKEIN_NODE_LOG_LOG_OUTPUT_H_
#define SKEIN_NODE_LOG_LOG_OUTPUT_H_

#include <glog/logging.h>

#include <atomic>
#include <memory>
#include <string_view>

#include "node/log/log_file.h"
#include "node/log/log_format.h"
#include "node/log/repeat_filter.h"
#include "node/log/system_log.h"
#include "storage/base/mutex.h"

namespace skein::node {

class LogOutput : public google::LogSink {
 public:
  // Either may be null.
  void SetDestinations(std::unique_ptr<LogFile> file, std::unique_ptr<SystemLog> system);
  void SetFolding(bool on);
  void SetFormat(LogFormat format);
  void SetRole(bool primary) { primary_.store(primary, std::memory_order_relaxed); }
  // See RepeatFilter::TakeSummaries.
  void WriteSummaries(bool all);

  using google::LogSink::send;
  void send(google::LogSeverity severity, const char* full_filename, const char* base_filename, int line,
            const google::LogMessageTime& time, const char* message, size_t length) override;

 private:
  void Write(google::LogSeverity severity, const char* filename, int line, const google::LogMessageTime& time,
             std::string_view message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<bool> primary_{true};
  storage::Mutex mutex_;  // taken inside glog's lock, so nothing may LOG while holding it
  std::unique_ptr<LogFile> file_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<SystemLog> system_ ABSL_GUARDED_BY(mutex_);
  LogFormat format_ ABSL_GUARDED_BY(mutex_);
  RepeatFilter filter_ ABSL_GUARDED_BY(mutex_);
  bool folding_ ABSL_GUARDED_BY(mutex_) = true;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_LOG_OUTPUT_H_

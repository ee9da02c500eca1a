// Logs the version and a stack trace when the process crashes, then lets the signal take its usual course.
#ifndef SKEIN_NODE_LOG_CRASH_REPORT_H_
#define SKEIN_NODE_LOG_CRASH_REPORT_H_

#include <memory>
#include <string>
#include <vector>

namespace skein::node {

// Reports go to standard error and to `logfile`, unless that is empty. Call it once, before any other thread exists.
void InstallCrashReport(const char* program, const std::string& version, const std::string& logfile);

// Applies crash-log-enabled. Any thread.
void EnableCrashReport(bool enabled);

// While this object exists, a stack overflow of the calling thread is also reported.
class CrashStack {
 public:
  CrashStack();
  ~CrashStack();
  CrashStack(const CrashStack&) = delete;
  CrashStack& operator=(const CrashStack&) = delete;

 private:
  std::unique_ptr<char[]> memory_;  // null: the thread already had a signal stack
};

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_CRASH_REPORT_H_

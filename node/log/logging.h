// The process' log: glog, to standard error or to --logfile, and with --syslog-enabled to the system's log as well, at
// a level that can be set at run time.
//
// No directive marked as secret is ever written to it. User data must pass through storage/base/user_data.h.
#ifndef SKEIN_NODE_LOG_LOGGING_H_
#define SKEIN_NODE_LOG_LOGGING_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "node/config/config.h"

namespace skein::node {

// Once, before any other thread exists. FailedPrecondition if the file cannot be opened (exit code 2).
absl::Status StartLogging(const char* program, const Config& config);

// A value of --loglevel; any thread. debug: VLOG(2) and up; verbose: VLOG(1); notice: INFO; warning: WARNING; nothing:
// only what ends the process.
void SetLogLevel(std::string_view loglevel);

// Applies log-format, log-timestamp-format, hide-user-data-from-log and crash-log-enabled. Any thread.
void ConfigureLog(const Config& config);
// The role that logfmt and JSON lines show. Any thread.
void SetLogRole(bool primary);

// Writes the summaries of folded messages (repeat_filter.h). Call it every few seconds, and with `all` before the
// process exits. Nothing is folded at the levels verbose and debug.
void LogRepetitions(bool all);

// What was started, on one line, and the directives that have no effect.
void LogBanner(const Config& config, uint32_t loops, uint32_t shards);

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_LOGGING_H_

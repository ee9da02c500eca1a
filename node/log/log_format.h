// The text of a log line, by log-format and log-timestamp-format. The structured formats have the fields of Valkey.
#ifndef SKEIN_NODE_LOG_LOG_FORMAT_H_
#define SKEIN_NODE_LOG_LOG_FORMAT_H_

#include <glog/logging.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace skein::node {

struct LogEntry {
  google::LogSeverity severity;
  const char* filename;
  int line;
  const google::LogMessageTime& time;
  bool primary;
  std::string_view message;
};

struct LogFormat {
  std::string layout = "legacy";     // legacy | logfmt | json
  std::string timestamp = "legacy";  // legacy | iso8601 | milliseconds

  // With the final newline. In logfmt and JSON, any message takes exactly one line.
  std::string Line(const LogEntry& entry) const;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_LOG_FORMAT_H_

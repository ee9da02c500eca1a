// Writes to syslog (syslog-enabled), in addition to the log file or standard error.
#ifndef SKEIN_NODE_LOG_SYSTEM_LOG_H_
#define SKEIN_NODE_LOG_SYSTEM_LOG_H_

#include <glog/logging.h>

#include <string>
#include <string_view>

namespace skein::node {

class SystemLog {
 public:
  // `facility`: user, local0 … local7.
  SystemLog(std::string ident, const std::string& facility);
  ~SystemLog();

  void Write(google::LogSeverity severity, std::string_view message);

 private:
  const std::string ident_;  // syslog(3) keeps a pointer to it
};

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_SYSTEM_LOG_H_

#include "node/log/system_log.h"

#include <syslog.h>

#include <utility>

namespace skein::node {
namespace {

int FacilityOf(const std::string& name) {
  if (name == "user") return LOG_USER;
  constexpr int kLocal[] = {LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3,
                            LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7};
  return kLocal[name.back() - '0'];
}

int PriorityOf(google::LogSeverity severity) {
  switch (severity) {
    case google::GLOG_INFO:
      return LOG_NOTICE;
    case google::GLOG_WARNING:
      return LOG_WARNING;
    case google::GLOG_ERROR:
      return LOG_ERR;
    default:
      return LOG_CRIT;
  }
}

}  // namespace

SystemLog::SystemLog(std::string ident, const std::string& facility) : ident_(std::move(ident)) {
  openlog(ident_.c_str(), LOG_PID | LOG_NDELAY | LOG_NOWAIT, FacilityOf(facility));
}

SystemLog::~SystemLog() { closelog(); }

void SystemLog::Write(google::LogSeverity severity, std::string_view message) {
  syslog(PriorityOf(severity), "%.*s", static_cast<int>(message.size()), message.data());
}

}  // namespace skein::node

#include "node/log/log_format.h"

#include <unistd.h>

#include <cstdlib>
#include <ctime>

#include "fmt/format.h"
#include "node/util/json.h"

namespace skein::node {
namespace {

std::string Timestamp(std::string_view format, const google::LogMessageTime& time) {
#if __has_include(<glog/flags.h>)  // glog 0.7
  const time_t seconds = std::chrono::system_clock::to_time_t(time.when());
#else
  const time_t seconds = time.timestamp();
#endif
  const int millis = time.usec() / 1000;
  if (format == "milliseconds") return std::to_string(int64_t{seconds} * 1000 + millis);
  tm local{};
  localtime_r(&seconds, &local);
  const bool iso = format == "iso8601";
  char buffer[32];
  const std::string_view text(buffer, iso ? strftime(buffer, sizeof buffer, "%Y-%m-%dT%H:%M:%S", &local)
                                          : strftime(buffer, sizeof buffer, "%d %b %Y %H:%M:%S", &local));
  if (!iso) return fmt::format("{}.{:03}", text, millis);
  const int64_t offset = std::abs(local.tm_gmtoff) / 60;
  return fmt::format("{}.{:03}{}{:02}:{:02}", text, millis, local.tm_gmtoff < 0 ? '-' : '+', offset / 60, offset % 60);
}

}  // namespace

std::string LogFormat::Line(const LogEntry& entry) const {
  if (layout == "legacy" && timestamp == "legacy") {
    return google::LogSink::ToString(entry.severity, entry.filename, entry.line, entry.time, entry.message.data(),
                                     entry.message.size()) +
           '\n';
  }
  const std::string time = Timestamp(timestamp, entry.time);
  if (layout == "legacy") {
    return fmt::format("{} {} {} {}:{}] {}\n", "IWEF"[entry.severity], time, gettid(), entry.filename, entry.line,
                       entry.message);
  }
  constexpr const char* kLevels[google::NUM_SEVERITIES] = {"notice", "warning", "error", "fatal"};
  const char* const level = kLevels[entry.severity];
  const char* const role = entry.primary ? "primary" : "replica";
  Json json;
  if (layout == "logfmt") {
    json.Text({}, entry.message);  // logfmt quotes a value as JSON does
    return fmt::format("pid={} role={} timestamp=\"{}\" level={} message={}\n", getpid(), role, time, level,
                       json.Take());
  }
  json.Object();
  json.Number("pid", getpid());
  json.Text("role", role);
  json.Text("timestamp", time);
  json.Text("level", level);
  json.Text("message", entry.message);
  json.End();
  return json.Take() + '\n';
}

}  // namespace skein::node

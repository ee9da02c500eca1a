#include "node/log/logging.h"

#include <gflags/gflags.h>
#include <glog/logging.h>
#include <unistd.h>
#if __has_include(<google/protobuf/stubs/logging.h>)
#include <google/protobuf/stubs/logging.h>
#else
#include <absl/log/globals.h>
#endif

#include <memory>
#include <string>

#include "node/config/check.h"
#include "node/config/text.h"
#include "node/log/crash_report.h"
#include "node/log/log_output.h"
#include "node/util/version.h"
#include "storage/base/user_data.h"

namespace skein::node {
namespace {

// Through gflags, which glog's settings are flags of: other threads read them while they change.
void SetFlag(const char* name, const std::string& value) {
  CHECK(!google::SetCommandLineOption(name, value.c_str()).empty()) << "glog has no flag " << name;
}

// Never destroyed: threads may log while the process exits.
LogOutput& Output() {
  static LogOutput* const output = new LogOutput;
  return *output;
}

}  // namespace

absl::Status StartLogging(const char* program, const Config& config) {
  const std::string name = config.logfile.empty() ? "/dev/stderr" : config.logfile;
  absl::StatusOr<std::unique_ptr<LogFile>> file =
      LogFile::Open(name.starts_with('/') ? name : Cat(config.dir, "/", name));
  if (!file.ok() && !config.logfile.empty()) {
    return absl::FailedPreconditionError(Cat("'logfile ", name, "': ", std::string(file.status().message())));
  }
  Output().SetDestinations(
      file.ok() ? *std::move(file) : nullptr,
      config.syslog_enabled ? std::make_unique<SystemLog>(config.syslog_ident, config.syslog_facility) : nullptr);
  ConfigureLog(config);
  SetLogRole(config.replicaof.empty());
  google::AddLogSink(&Output());
  // glog itself writes nothing.
  for (int severity = 0; severity < google::NUM_SEVERITIES; ++severity) {
    google::SetLogDestination(static_cast<google::LogSeverity>(severity), "");
  }
  SetFlag("stderrthreshold", Cat(google::NUM_SEVERITIES));
  SetFlag("logtostderr", "false");
  SetLogLevel(config.loglevel);
  if (!google::IsGoogleLoggingInitialized()) google::InitGoogleLogging(program);
    // A peer's malformed message is counted by the bus; it must not be able to fill the log.
#if __has_include(<google/protobuf/stubs/logging.h>)
  google::protobuf::SetLogHandler(nullptr);
#else
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#endif
  return absl::OkStatus();
}

void SetLogLevel(std::string_view loglevel) {
  const int severity = loglevel == "warning"   ? google::GLOG_WARNING
                       : loglevel == "nothing" ? google::GLOG_FATAL
                                               : google::GLOG_INFO;
  const int verbosity = loglevel == "debug" ? 2 : loglevel == "verbose" ? 1 : 0;
  SetFlag("minloglevel", Cat(severity));
  SetFlag("v", Cat(verbosity));
  Output().SetFolding(verbosity == 0);
}

void ConfigureLog(const Config& config) {
  Output().SetFormat({config.log_format, config.log_timestamp_format});
  storage::SetUserDataHidden(config.hide_user_data_from_log);
  EnableCrashReport(config.crash_log_enabled);
}

void SetLogRole(bool primary) { Output().SetRole(primary); }

void LogRepetitions(bool all) { Output().WriteSummaries(all); }

void LogBanner(const Config& config, uint32_t loops, uint32_t shards) {
  std::string mode = "no cluster";
  if (config.cluster_enabled) mode = Cat("bus port ", BusPort(config), Unsharded(config) ? ", unsharded" : "");
  LOG(INFO) << "skein-node " << kSkeinVersion << " (commands of Redis " << kRedisVersion << "), pid " << getpid()
            << ", port " << config.port << ", " << mode << ", " << loops << " loops, " << shards << " shards, dir "
            << config.dir << ", " << (config.config_file.empty() ? "no configuration file" : config.config_file);
  for (const std::string& note : config.notes) LOG(INFO) << "configuration: " << note;
}

}  // namespace skein::node

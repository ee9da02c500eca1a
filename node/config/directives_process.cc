// The directives of the Unix socket, the log's format, signals and the OOM score.
#include <charconv>

#include "fmt/format.h"
#include "node/config/directives.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

using Words = std::vector<std::string>;

absl::Status ParseSocketMode(const Words& words, Config* config) {
  if (words.size() != 1) return absl::InvalidArgumentError("wrong number of arguments");
  const std::string& word = words[0];
  uint32_t mode = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), mode, 8);
  if (error != std::errc() || end != word.data() + word.size()) {
    return absl::InvalidArgumentError("argument couldn't be parsed as an octal number");
  }
  if (mode > 0777) return absl::InvalidArgumentError("argument must be between 0 and 777 inclusive");
  config->unixsocketperm = mode;
  return absl::OkStatus();
}

Words FormatSocketMode(const Config& config) { return {fmt::format("{:o}", config.unixsocketperm)}; }

template <ShutdownOptions Config::*kField>
absl::Status ParseShutdownOptions(const Words& words, Config* config) {
  const Words list = SplitBlanks(Join(words, " "));
  ShutdownOptions options;
  bool known = !list.empty();
  for (const std::string& word : list) known = known && (SameName(word, "default") || options.Set(word));
  if (!known) {
    return absl::InvalidArgumentError(
        "argument(s) must be one of the following: default, save, nosave, now, force, safe, failover");
  }
  if (options.save && options.nosave) {
    return absl::InvalidArgumentError("shutdown options SAVE and NOSAVE can't be used simultaneously");
  }
  config->*kField = options;
  return absl::OkStatus();
}

template <ShutdownOptions Config::*kField>
Directive SignalRow(std::string_view name, std::string_view help) {
  return {.name = name,
          .type = Directive::Type::kCustom,
          .help = help,
          .parse = ParseShutdownOptions<kField>,
          .format = [](const Config& config) { return Words{(config.*kField).Text()}; }};
}

absl::Status ParseOomScores(const Words& words, Config* config) {
  const Words list = SplitBlanks(Join(words, " "));
  if (list.size() != config->oom_score_adj_values.size())
    return absl::InvalidArgumentError("wrong number of arguments");
  for (size_t i = 0; i < list.size(); ++i) {
    const std::optional<int64_t> score = ParseInteger(list[i]);
    if (!score || *score < -2000 || *score > 2000) {
      return absl::InvalidArgumentError("Invalid oom-score-adj-values, elements must be between -2000 and 2000.");
    }
    config->oom_score_adj_values[i] = static_cast<int>(*score);
  }
  return absl::OkStatus();
}

Words FormatOomScores(const Config& config) {
  const auto& [primary, replica, child] = config.oom_score_adj_values;
  return {Cat(primary, " ", replica, " ", child)};
}

}  // namespace

std::vector<Directive> internal::ProcessDirectives() {
  using Type = Directive::Type;
  return {
      {.name = "unixsocket",
       .flags = Directive::kImmutable,
       .field = &Config::unixsocket,
       .help = "Path of a Unix socket for clients, relative to dir; empty: none."},
      {.name = "unixsocketgroup",
       .flags = Directive::kImmutable,
       .field = &Config::unixsocketgroup,
       .help = "Group that owns the Unix socket; empty: the group of the process."},
      {.name = "unixsocketperm",
       .type = Type::kCustom,
       .flags = Directive::kImmutable,
       .help = "Permissions of the Unix socket, in octal; 0: as the umask allows.",
       .parse = ParseSocketMode,
       .format = FormatSocketMode},
      {.name = "log-format",
       .type = Type::kEnum,
       .field = &Config::log_format,
       .choices = {"legacy", "logfmt", "json"},
       .help = "Format of log lines."},
      {.name = "log-timestamp-format",
       .type = Type::kEnum,
       .field = &Config::log_timestamp_format,
       .choices = {"legacy", "iso8601", "milliseconds"},
       .help = "Format of log timestamps; milliseconds are counted from 1970."},
      {.name = "hide-user-data-from-log",
       .type = Type::kBool,
       .field = &Config::hide_user_data_from_log,
       .help = "Replace keys, values, command arguments and script output with *redacted* in log messages."},
      {.name = "crash-log-enabled",
       .type = Type::kBool,
       .field = &Config::crash_log_enabled,
       .help = "Log the version and a stack trace when the process crashes. The report contains no user data."},
      SignalRow<&Config::shutdown_on_sigterm>(
          "shutdown-on-sigterm",
          "SHUTDOWN options for SIGTERM: default, or any of save, nosave, now, force, safe and failover."),
      SignalRow<&Config::shutdown_on_sigint>("shutdown-on-sigint", "SHUTDOWN options for SIGINT."),
      {.name = "disable-thp",
       .type = Type::kBool,
       .field = &Config::disable_thp,
       .help = "Disable transparent huge pages, which keep freed memory resident."},
      {.name = "oom-score-adj",
       .type = Type::kEnum,
       .field = &Config::oom_score_adj,
       .choices = {"no", "yes", "relative", "absolute"},
       .help = "Apply oom-score-adj-values to the process: no, relative to its initial score (or yes), or absolute."},
      {.name = "oom-score-adj-values",
       .type = Type::kCustom,
       .help =
           "OOM scores of a primary and a replica, -2000 to 2000. The third value is unused: the node does not fork.",
       .parse = ParseOomScores,
       .format = FormatOomScores},
  };
}

}  // namespace skein::node

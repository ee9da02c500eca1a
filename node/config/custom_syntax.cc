#include "node/config/custom_syntax.h"

#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include "node/config/check.h"
#include "node/config/keyspace_events.h"
#include "node/config/text.h"

namespace skein::node::internal {
namespace {

OutputLimit* OutputLimitOfClass(std::string_view name, Config* config) {
  const std::string lower = Lower(name);
  if (lower == "normal") return &config->output_normal;
  if (lower == "slave" || lower == "replica") return &config->output_replica;
  if (lower == "pubsub") return &config->output_pubsub;
  return nullptr;
}

}  // namespace

absl::Status ParsePercentiles(const std::vector<std::string>& arguments, Config* config) {
  std::vector<double> percentiles;
  for (const std::string& word : SplitBlanks(Join(arguments, " "))) {
    char* end = nullptr;
    const double percent = std::strtod(word.c_str(), &end);
    if (*end != 0 || !(percent >= 0 && percent <= 100)) {
      return absl::InvalidArgumentError("latency-tracking-info-percentiles should be between 0.0 and 100.0");
    }
    percentiles.push_back(percent);
  }
  config->latency_percentiles = std::move(percentiles);
  return absl::OkStatus();
}

std::vector<std::string> FormatPercentiles(const Config& config) {
  std::string all;
  for (const double percent : config.latency_percentiles) {
    char text[32];
    const char* const end = std::to_chars(text, text + sizeof(text), percent).ptr;
    all.append(all.empty() ? "" : " ").append(text, static_cast<size_t>(end - text));
  }
  return {all};
}

absl::Status ParseEvents(const std::vector<std::string>& arguments, Config* config) {
  if (arguments.size() != 1) return absl::InvalidArgumentError("wrong number of arguments");
  const std::optional<uint32_t> events = ParseKeyspaceEvents(arguments[0]);
  if (!events) return absl::InvalidArgumentError("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
  config->notify_keyspace_events = *events;
  return absl::OkStatus();
}

std::vector<std::string> FormatEvents(const Config& config) {
  return {FormatKeyspaceEvents(config.notify_keyspace_events)};
}

// The configuration of Valkey 9.2 can name a codec. Skein always compresses with LZF.
absl::Status ParseRdbCompression(const std::vector<std::string>& arguments, Config* config) {
  if (arguments.size() != 1) return absl::InvalidArgumentError("wrong number of arguments");
  const std::string word = Lower(arguments[0]);
  const bool compresses = word == "yes" || word == "lzf" || word == "lz4" || word == "zstd";
  if (!compresses && word != "no") return absl::InvalidArgumentError("argument must be 'yes' or 'no'");
  config->rdbcompression = compresses;
  return absl::OkStatus();
}

std::vector<std::string> FormatRdbCompression(const Config& config) { return {config.rdbcompression ? "yes" : "no"}; }

// Pairs of seconds and changes; "" clears the earlier ones.
absl::Status ParseSave(const std::vector<std::string>& arguments, Config* config) {
  const std::vector<std::string> list = SplitBlanks(Join(arguments, " "));
  if (list.empty()) {
    config->save = "";
    return absl::OkStatus();
  }
  if (list.size() % 2 != 0) return absl::InvalidArgumentError("Invalid save parameters");
  for (size_t i = 0; i < list.size(); i += 2) {
    const std::optional<int64_t> seconds = ParseInteger(list[i]), changes = ParseInteger(list[i + 1]);
    if (!seconds || !changes || *seconds < 1 || *changes < 0)
      return absl::InvalidArgumentError("Invalid save parameters");
  }
  std::string& save = config->save.has_value() ? *config->save : config->save.emplace();
  Append(&save, save.empty() ? "" : " ", Join(list, " "));
  return absl::OkStatus();
}

std::vector<std::string> FormatSave(const Config& config) { return {EffectiveSave(config)}; }

absl::Status ParseOutputLimits(const std::vector<std::string>& arguments, Config* config) {
  const std::vector<std::string> list = SplitBlanks(Join(arguments, " "));
  if (list.empty() || list.size() % 4 != 0) {
    return absl::InvalidArgumentError("Wrong number of arguments in buffer limit configuration.");
  }
  for (size_t i = 0; i < list.size(); i += 4) {
    OutputLimit* const limit = OutputLimitOfClass(list[i], config);
    if (limit == nullptr)
      return absl::InvalidArgumentError("Invalid client class specified in buffer limit configuration.");
    const std::optional<uint64_t> hard = ParseMemory(list[i + 1]), soft = ParseMemory(list[i + 2]);
    const std::optional<int64_t> seconds = ParseInteger(list[i + 3]);
    if (!hard || !soft || !seconds || *seconds < 0 || *seconds > INT32_MAX) {
      return absl::InvalidArgumentError("Error in hard, soft or soft_seconds setting in buffer limit configuration.");
    }
    *limit = {*hard, *soft, static_cast<uint32_t>(*seconds)};
  }
  return absl::OkStatus();
}

std::vector<std::string> FormatOutputLimits(const Config& config) {
  const auto line = [](std::string_view name, const OutputLimit& limit) {
    return Cat(name, " ", limit.hard, " ", limit.soft, " ", limit.soft_seconds);
  };
  // Redis shows the replicas' class by its older name.
  return {line("normal", config.output_normal), line("slave", config.output_replica),
          line("pubsub", config.output_pubsub)};
}

absl::Status ParseClientMemory(const std::vector<std::string>& arguments, Config* config) {
  if (arguments.size() != 1) return absl::InvalidArgumentError("wrong number of arguments");
  std::string_view word = arguments[0];
  const bool percent = word.ends_with('%');
  if (percent) word.remove_suffix(1);
  const std::optional<uint64_t> value = ParseMemory(word);
  if (!value || (percent && !ParseInteger(word)))
    return absl::InvalidArgumentError("argument must be a memory or percent value");
  if (percent && *value > 100) return absl::InvalidArgumentError("percentage argument must be less or equal to 100");
  config->maxmemory_clients = *value;
  config->maxmemory_clients_percent = percent && *value != 0;
  return absl::OkStatus();
}

std::vector<std::string> FormatClientMemory(const Config& config) {
  return {Cat(config.maxmemory_clients, config.maxmemory_clients_percent ? "%" : "")};
}

absl::Status ParseSecrets(const std::vector<std::string>& arguments, Config* config) {
  const std::vector<std::string> list = SplitBlanks(Join(arguments, " "));
  for (const std::string& secret : list) {
    // CONFIG REWRITE must be able to write it, and a person to read it back.
    for (const char c : secret) {
      if (c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' || c == '#') {
        return absl::InvalidArgumentError(
            "a secret consists of visible ASCII characters other than quotes, '\\' and '#'");
      }
    }
  }
  config->cluster_secret = list;
  return absl::OkStatus();
}

std::vector<std::string> FormatSecrets(const Config& config) { return {Join(config.cluster_secret, " ")}; }

absl::Status ParseIoThreads(const std::vector<std::string>& arguments, Config* config) {
  if (arguments.size() != 1) return absl::InvalidArgumentError("wrong number of arguments");
  if (SameName(arguments[0], "auto")) {
    config->bus_io_threads.reset();
    return absl::OkStatus();
  }
  const std::optional<int64_t> number = ParseInteger(arguments[0]);
  if (!number || *number < 0 || *number > 64)
    return absl::InvalidArgumentError("argument must be 'auto' or between 0 and 64 inclusive");
  config->bus_io_threads = static_cast<uint32_t>(*number);
  return absl::OkStatus();
}

std::vector<std::string> FormatIoThreads(const Config& config) {
  return {config.bus_io_threads ? Cat(*config.bus_io_threads) : std::string("auto")};
}

}  // namespace skein::node::internal

#include "ops/admin/data/import_checks.h"

#include <algorithm>
#include <map>
#include <set>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/key_reader.h"
#include "ops/admin/data/key_scan.h"
#include "ops/admin/data/mirror.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

constexpr uint64_t kStallingKeyBytes = uint64_t{64} << 20;
constexpr int64_t kMaxClockSkewMs = 1000;

struct KeyCensus {
  struct Unsupported {
    uint64_t keys = 0;
    Key example;
  };
  Demand demand;
  std::map<std::string, Unsupported> unsupported;  // by type
  Key largest;
  uint64_t largest_bytes = 0;
};

absl::Status CountKeys(Primaries& source, std::span<const Key> keys, KeyCensus* census) {
  static const std::set<std::string_view> kSupported = {"string", "hash", "list", "set", "zset", "stream"};
  std::vector<Request> types;
  types.reserve(keys.size());
  for (const Key& key : keys) types.emplace_back(key, Words{"TYPE", key.name});
  RETURN_IF_ERROR(source.Execute(types));
  ASSIGN_OR_RETURN(const std::vector<uint64_t> sizes, AskEach(source, {"MEMORY", "USAGE"}, keys));
  for (size_t i = 0; i < keys.size(); ++i) {
    RETURN_IF_ERROR(StatusOf(types[i].address, types[i].reply));
    const std::string& type = types[i].reply.text;
    if (type == "none") continue;
    if (!kSupported.contains(type)) {
      KeyCensus::Unsupported& unsupported = census->unsupported[type];
      if (++unsupported.keys == 1) unsupported.example = keys[i];
      continue;
    }
    census->demand.Add(keys[i], sizes[i]);
    if (sizes[i] <= census->largest_bytes) continue;
    census->largest = keys[i];
    census->largest_bytes = sizes[i];
  }
  return absl::OkStatus();
}

absl::Status TakeCensus(Primaries& source, Output& output, KeyCensus* census) {
  *census = {};
  RETURN_IF_ERROR(source.Refresh());
  ASSIGN_OR_RETURN(KeyScan scan, KeyScan::Begin(&source, ~Slots()));
  for (Clock::time_point next_progress; !scan.done();) {
    ASSIGN_OR_RETURN(const std::vector<Key> keys, scan.Next());
    RETURN_IF_ERROR(CountKeys(source, keys, census));
    if (Clock::now() < next_progress) continue;
    next_progress = Clock::now() + std::chrono::milliseconds(100);
    output.Progress("checking", std::min(scan.seen(), scan.total()), scan.total());
  }
  return absl::OkStatus();
}

// The commands that applications have run since the source started or reset its statistics.
absl::StatusOr<std::set<std::string>> ServedCommands(Primaries& source, const CommandTable& commands) {
  constexpr std::string_view kPrefix = "cmdstat_";
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, source.CallAll({"INFO", "commandstats"}));
  std::set<std::string> served;
  for (const Reply& info : infos) {
    for (const std::string_view line : Fields(info.text, "\r\n")) {
      if (!line.starts_with(kPrefix) || line.find(":calls=0,") != std::string_view::npos) continue;
      const std::string name = Lowercase(line.substr(kPrefix.size(), line.find(':') - kPrefix.size()));
      const CommandTable::Entry* entry = commands.Find(name);
      const bool internal = name.starts_with("cluster|") || name == "trimslots" || name == "xidmprecord";
      if (!internal && (entry == nullptr || !entry->administrative)) served.insert(name);
    }
  }
  return served;
}

absl::Status CheckCommands(Primaries& source, Target& target, const CommandTable& commands, bool ignore,
                           ImportFindings* findings) {
  Primaries& nodes = target.primaries();
  ASSIGN_OR_RETURN(const Reply reply, nodes.links().Call(nodes.all()[0].address, {"COMMAND"}));
  const CommandTable supported(reply);
  ASSIGN_OR_RETURN(const std::set<std::string> served, ServedCommands(source, commands));
  std::vector<std::string> missing;
  std::vector<std::string> several_keys;
  for (const std::string& name : served) {
    const CommandTable::Entry* entry = supported.Find(name);
    if (entry == nullptr) missing.push_back(name);
    if (entry != nullptr && (entry->several_keys || name == "exec")) several_keys.push_back(name);
  }
  if (!missing.empty()) {
    const std::string text =
        fmt::format("the source has served commands that Skein lacks: {}", fmt::join(missing, ", "));
    if (ignore) {
      findings->warnings.push_back(text);
    } else {
      findings->problems.push_back(text + "; if no application needs them, pass --ignore-commands");
    }
  }
  if (!several_keys.empty() && !source.clustered() && nodes.clustered()) {
    findings->warnings.push_back(
        fmt::format("in a cluster, these commands of the source's clients need all their keys in one slot: {}",
                    fmt::join(several_keys, ", ")));
  }
  return absl::OkStatus();
}

// Expiry times are absolute, so each side applies them by its own clock.
absl::Status CheckClocks(Primaries& source, Primaries& target, ImportFindings* findings) {
  std::set<int64_t> offsets;
  for (Primaries* side : {&source, &target}) {
    ASSIGN_OR_RETURN(const std::vector<Reply> infos, side->CallAll({"INFO", "server"}));
    const int64_t now = storage::WallClock();
    for (const Reply& info : infos) offsets.insert(InfoNumber(info.text, "server_time_usec") / 1000 - now);
  }
  if (const int64_t skew = *offsets.rbegin() - *offsets.begin(); skew > kMaxClockSkewMs) {
    findings->warnings.push_back(
        fmt::format("the servers' clocks differ by {} ms, so keys will expire early or late", skew));
  }
  return absl::OkStatus();
}

// The timeout is invalid, so nothing is paused. Permissions are checked before it is parsed.
absl::Status CheckPause(Primaries& source, ImportFindings* findings) {
  for (const Primary& primary : source.all()) {
    absl::Status status = source.links().Call(primary.address, {"CLIENT", "PAUSE", "never"}).status();
    if (absl::IsUnavailable(status)) return status;
    if (Message(status).find("timeout") != std::string::npos) continue;
    findings->problems.push_back(Message(status) + "; the cutover needs CLIENT PAUSE on the source");
    break;
  }
  return absl::OkStatus();
}

void ReportKeys(const KeyCensus& census, bool skip_unsupported, ImportFindings* findings) {
  for (const auto& [type, found] : census.unsupported) {
    const std::string text = fmt::format("Skein lacks the type {}, which the source uses for {}, such as {}", type,
                                         Count(found.keys, "key"), found.example.Text());
    if (skip_unsupported) {
      findings->warnings.push_back(text);
    } else {
      findings->problems.push_back(text + "; delete such keys, or pass --skip-unsupported");
    }
  }
  if (census.largest_bytes >= kStallingKeyBytes) {
    findings->warnings.push_back(fmt::format("{} takes {}; the source will block while it serializes that key",
                                             census.largest.Text(), SizeText(census.largest_bytes)));
  }
}

// After the source has lost its data, the target of an earlier import may be the only copy.
void CheckKeyCounts(const Primaries& target, ImportFindings* findings) {
  uint64_t keys = 0;
  for (const Primary& primary : target.all()) keys += primary.Keys();
  if (2 * findings->demand.keys >= keys) return;
  findings->problems.push_back(
      fmt::format("the target has {}, but the source has only {}; if this is the right source and it has not lost "
                  "data, pass --allow-fewer-keys",
                  Count(keys, "key"), findings->demand.keys));
}

// Records a refusal as a problem, and passes other failures on.
absl::Status NoteRefusal(const absl::Status& status, ImportFindings* findings) {
  if (!absl::IsFailedPrecondition(status)) return status;
  findings->problems.push_back(Message(status));
  return absl::OkStatus();
}

absl::Status CheckBothSides(Primaries& source, Target& target, const CommandTable& commands, const Arguments& arguments,
                            ImportFindings* findings) {
  RETURN_IF_ERROR(source.Refresh());
  RETURN_IF_ERROR(target.primaries().Refresh());
  if (!arguments.Has("--replace")) {
    RETURN_IF_ERROR(NoteRefusal(target.CheckEmpty("pass --replace to make it a copy of the source, for example to "
                                                  "repeat an interrupted import"),
                                findings));
  } else if (!arguments.Has("--allow-fewer-keys")) {
    CheckKeyCounts(target.primaries(), findings);
  }
  RETURN_IF_ERROR(NoteRefusal(target.CheckDatabases(findings->demand), findings));
  if (!arguments.Has("--ignore-memory")) RETURN_IF_ERROR(NoteRefusal(target.CheckMemory(findings->demand), findings));
  RETURN_IF_ERROR(CheckCommands(source, target, commands, arguments.Has("--ignore-commands"), findings));
  RETURN_IF_ERROR(CheckPause(source, findings));
  std::string conflict;
  RETURN_IF_ERROR(ReadLibraries(source, &conflict).status());
  if (!conflict.empty()) {
    findings->problems.push_back(fmt::format(
        "the source's primaries have different code in the library {}; load the same code on all", Quote(conflict)));
  }
  return CheckClocks(source, target.primaries(), findings);
}

}  // namespace

absl::StatusOr<ImportFindings> CheckImport(Primaries& source, Target& target, const CommandTable& commands,
                                           const Arguments& arguments, Patience& patience, Output& output) {
  KeyCensus census;
  RETURN_IF_ERROR(patience.Retry([&] { return TakeCensus(source, output, &census); }));
  ImportFindings findings;
  RETURN_IF_ERROR(patience.Retry([&] {
    findings = {.demand = census.demand, .problems = {}, .warnings = {}};
    ReportKeys(census, arguments.Has("--skip-unsupported"), &findings);
    return CheckBothSides(source, target, commands, arguments, &findings);
  }));
  return findings;
}

}  // namespace skein::admin

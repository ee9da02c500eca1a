#include "node/commands/import_command.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>

#include "node/api/command.h"
#include "node/commands/import_forms.h"
#include "node/commands/import_indexes.h"
#include "node/commands/import_json.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"
#include "node/commands/stream/stream.h"
#include "node/commands/table.h"
#include "node/resp/error_for_log.h"
#include "node/resp/reply.h"
#include "node/util/buffer.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "storage/base/wall_clock.h"
#include "storage/import/skip_log.h"
#include "storage/keyspace/keyspace.h"

namespace skein::node {
namespace {

// Commands that Redis logs in a form that clients cannot send.
constexpr CommandSpec kLoggedCommands[] = {
    OnKeys("xadd", -5, kFlagWrite, kAclStream, RunLoggedXadd, kKeyRwUpdate),
    OnKeys("xidmprecord", 5, kFlagWrite, kAclStream, RunLoggedXidmprecord, kKeyRwUpdate),
    OnAllShards("trimslots", -5, kFlagWrite, kAclKeyspace, RunLoggedTrimslots, nullptr),
    OnAllShards("cluster", -3, kFlagWrite, kAclKeyspace, RunLoggedCluster, nullptr),
};

const CommandSpec* FindLoggedCommand(Args argv) {
  for (const CommandSpec& spec : kLoggedCommands) {
    if (!argv.empty() && IsWord(argv[0], spec.name)) return &spec;
  }
  const CommandSpec* const spec = FindCommand(argv);
  return spec == nullptr || (spec->flags & kFlagNoImport) != 0 ? nullptr : spec;
}

// Whether a time in the arguments counts from the moment at which the command runs.
bool HasRelativeTime(const CommandSpec& spec, Args argv) {
  const std::string_view name = spec.name;
  static constexpr std::string_view kAlways[] = {"setex", "psetex", "expire", "pexpire", "hexpire", "hpexpire"};
  static constexpr std::string_view kSometimes[] = {"set", "getex", "hsetex", "hgetex"};
  if (std::ranges::find(kAlways, name) != std::end(kAlways)) return true;
  if (std::ranges::find(kSometimes, name) == std::end(kSometimes)) return false;
  for (size_t i = name == "set" ? 3 : 2; i < argv.size() && !IsWord(argv[i], "fields"); ++i) {
    if (IsWord(argv[i], "ex") || IsWord(argv[i], "px")) return true;
  }
  return false;
}

// Before 7.0, Redis replicates relative TTLs. Returns such a command with an absolute time, kept in *time, so that it
// can run at time 0 and find a key whose earlier TTL has run out only here. Empty for any other command.
std::vector<std::string_view> WithAbsoluteTime(std::string_view name, Args argv, std::string* time) {
  const auto find = [&](size_t from, std::string_view option) {
    while (from < argv.size() && !IsWord(argv[from], option)) ++from;
    return from;
  };
  size_t at = 2;
  if (name == "set") {
    at = std::min(find(3, "ex"), find(3, "px")) + 1;
  } else if (name == "restore" || name == "restore-asking") {
    if (find(4, "absttl") < argv.size()) return {};
  } else if (name != "expire" && name != "pexpire") {
    return {};
  }
  int64_t ttl = 0;
  if (at >= argv.size() || !ParseInt64(argv[at], &ttl) || ttl <= 0) return {};
  const bool seconds = name == "expire" || (name == "set" && IsWord(argv[at - 1], "ex"));
  if (__builtin_mul_overflow(ttl, seconds ? 1000 : 1, &ttl) ||
      __builtin_add_overflow(ttl, storage::WallClock(), &ttl)) {
    return {};
  }
  std::vector<std::string_view> words(argv.begin(), argv.end());
  *time = std::to_string(ttl);
  words[at] = *time;
  if (name == "set") {
    words[at - 1] = "PXAT";
  } else if (name.starts_with("restore")) {
    words.emplace_back("ABSTTL");
  } else {
    words[0] = "PEXPIREAT";
  }
  return words;
}

// Redis logs an approximate trim as the exact one that it came to, but keeps its LIMIT, which no longer counts and
// which a client could not send. These are the words of XADD or XTRIM without it.
std::vector<std::string_view> WithoutTrimLimit(std::vector<std::string_view> argv) {
  for (auto at = argv.begin() + 2; argv.end() - at >= 2;) {
    if (IsWord(*at, "limit")) {
      at = argv.erase(at, at + 2);
    } else if (IsWord(*at, "maxlen") || IsWord(*at, "minid")) {
      at += at[1] == "=" && argv.end() - at > 2 ? 3 : 2;
    } else if (streams::BeginsWithIdempotence({at, argv.end()})) {
      at += IsWord(*at, "idmp") ? 3 : 2;
    } else if (IsWord(*at, "nomkstream") || IsWord(*at, "keepref") || IsWord(*at, "delref") || IsWord(*at, "acked")) {
      ++at;
    } else {
      break;
    }
  }
  return argv;
}

// The error of a reply; empty if it is none.
std::string ErrorOf(std::string_view reply) {
  if (!reply.starts_with('-')) return "";
  const size_t end = reply.find("\r\n");
  return std::string(reply.substr(1, end == std::string_view::npos ? end : end - 1));
}

class Runner {
 public:
  Runner(const Config& config, uint32_t db) : config_(config), db_(db) {}

  absl::Status Run(const CommandSpec& spec, storage::Shard* shard, Args argv, const storage::Key* first_key) {
    buffer_.Clear();
    ReplyWriter reply(&buffer_, 2);
    Call call{.spec = &spec, .argv = argv, .reply = &reply, .caller = {}};
    call.caller.db = db_;
    call.caller.imported = true;
    call.config = &config_;
    call.shard = shard;
    call.first_key = first_key;
    // At the beginning of time nothing has expired yet.
    shard->Begin(HasRelativeTime(spec, argv) ? storage::WallClock() : 0);
    spec.run(call);
    const std::string error = ErrorOf(buffer_.view());
    return error.empty() ? absl::OkStatus()
                         : absl::InvalidArgumentError("it answers \"" + CommandErrorForLog(error) + "\"");
  }

 private:
  const Config& config_;
  const uint32_t db_;
  Buffer buffer_;
};

// MSETEX count key value ... options. It is logged only if its condition held.
absl::Status RunSplitMsetex(Runner& runner, const std::vector<storage::Shard*>& shards, Args argv) {
  int64_t count = 0;
  ParseInt64(argv[1], &count);  // FindKeys has checked it
  const size_t end = 2 + 2 * static_cast<size_t>(count);
  if (end > argv.size()) return absl::InvalidArgumentError("its arguments are wrong");
  for (size_t i = 2; i < end; i += 2) {
    std::vector<std::string_view> words = {"SET", argv[i], argv[i + 1]};
    std::ranges::copy_if(argv.subspan(end), std::back_inserter(words),
                         [](std::string_view word) { return !IsWord(word, "nx") && !IsWord(word, "xx"); });
    const storage::Key key(argv[i]);
    absl::Status status = runner.Run(*FindCommand(words), shards[key.slot % shards.size()], words, &key);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// If unsupported keys are skipped, the value that the key had before must go as well.
absl::Status Overwritten(const Config& config, const std::vector<storage::Shard*>& shards,
                         const UnsupportedTarget& target) {
  const storage::Key key(target.key);
  storage::Shard* const shard = shards[key.slot % shards.size()];
  if (config.skip_unsupported_keys && target.db < shard->databases()) {
    const std::vector<std::string_view> words = {"DEL", target.key};
    absl::Status status = Runner(config, target.db).Run(*FindCommand(words), shard, words, &key);
    if (!status.ok()) return status;
  }
  return storage::UnsupportedKeyError(target.key, target.why);
}

// A command on keys of several shards, one key at a time.
absl::Status RunSplit(Runner& runner, const CommandSpec& spec, const std::vector<storage::Shard*>& shards, Args argv) {
  const std::string_view name = spec.name;
  if (name == "msetex") return RunSplitMsetex(runner, shards, argv);
  const bool pairs = name == "mset" || name == "msetnx";
  // Above 1, each key has its own arguments.
  const auto step = static_cast<size_t>(spec.keys[0].step);
  if (step == 1 && name != "del" && name != "unlink") {
    return absl::UnimplementedError("its keys belong to several shards: load the file with storage-shards 1");
  }
  if ((argv.size() - 1) % step != 0) return absl::InvalidArgumentError("its arguments are wrong");
  for (size_t i = 1; i < argv.size(); i += step) {
    std::vector<std::string_view> words = {pairs ? "SET" : name};
    std::ranges::copy(argv.subspan(i, step), std::back_inserter(words));
    const CommandSpec* one = FindCommand(words);
    const storage::Key key(words[1]);
    storage::Shard* shard = shards[key.slot % shards.size()];
    if (absl::Status status = runner.Run(*one, shard, words, &key); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status RunJsonWrite(const Config& config, const std::vector<storage::Shard*>& shards, uint32_t db,
                          storage::JsonSource source, const CommandSpec& spec, Args argv) {
  Runner runner(config, db);
  const auto run = [&](const CommandSpec& row, Args words) {
    const storage::Key key(words[1]);
    return runner.Run(row, shards[key.slot % shards.size()], words, &key);
  };
  const auto reject = [&](const UnsupportedTarget& target) { return Overwritten(config, shards, target); };
  return RunImportedJson({source, db, config.skip_unsupported_keys, shards.size() > 1, run, reject}, spec, argv);
}

}  // namespace

absl::Status CheckImportedCommand(const std::vector<std::string_view>& argv) {
  if (IsImportedIndexCommand(argv)) return absl::OkStatus();
  const CommandSpec* const spec = FindLoggedCommand(argv);
  return spec == nullptr || spec->run == nullptr ? UnknownLoggedCommand(argv) : absl::OkStatus();
}

absl::Status RunImportedCommand(const Config& config, const std::vector<storage::Shard*>& shards, uint32_t db,
                                const std::vector<std::string_view>& argv) {
  if (IsImportedIndexCommand(argv)) return RunImportedIndexCommand(*shards[storage::kLibraryShard], db, argv);
  const storage::JsonSource source = argv.size() > 1 ? storage::JsonSourceOf(argv[0]) : storage::JsonSource::kRedis;
  const Args command = Args(argv).subspan(source == storage::JsonSource::kRedis ? 0 : 1);
  const CommandSpec* spec = FindLoggedCommand(command);
  if (spec == nullptr || spec->run == nullptr) return UnknownLoggedCommand(command);
  // Before 7.0 Redis logged what it did to its cache of scripts, which is no data.
  if ((spec->flags & kFlagScriptCache) != 0) return absl::OkStatus();
  if (RunsScript(*spec)) {
    return absl::UnimplementedError("it is a script, not its effects: run BGREWRITEAOF on the server that wrote it");
  }
  // Redis logs a PFCOUNT that updates the cached cardinality. Here the next PFCOUNT computes it again.
  if (IsWord(argv[0], "pfcount")) return absl::OkStatus();
  if ((spec->flags & kFlagWrite) == 0) return absl::UnimplementedError("it is not a command that changes data");
  if (std::string_view(spec->name).starts_with("json."))
    return RunJsonWrite(config, shards, db, source, *spec, command);
  if (source != storage::JsonSource::kRedis) return UnknownLoggedCommand(argv);
  if (!ArityOk(*spec, argv.size())) return absl::InvalidArgumentError("it has a wrong number of arguments");
  Runner runner(config, db);
  if (spec->scope == Scope::kAllShards) {
    for (storage::Shard* shard : shards) {
      if (absl::Status status = runner.Run(*spec, shard, argv, nullptr); !status.ok()) return status;
    }
    return absl::OkStatus();
  }
  thread_local std::vector<uint32_t> positions;
  if (spec->scope != Scope::kShard || spec->route != nullptr) {
    return absl::UnimplementedError("it is not a command on keys");
  }
  positions.clear();
  if (!FindKeys(*spec, argv, &positions) || positions.empty()) {
    return absl::InvalidArgumentError("its arguments are wrong");
  }
  const storage::Key first(argv[positions[0]]);
  const size_t shard = first.slot % shards.size();
  if (config.skip_unsupported_keys && shards[shard]->keyspace().db(db).Find(first) == nullptr) {
    if (const auto target = TargetOfSkippedSource(db, argv)) return Overwritten(config, shards, *target);
  }
  for (const uint32_t position : positions) {
    if (shards.size() > 1 && storage::KeySlot(argv[position]) % shards.size() != shard) {
      return RunSplit(runner, *spec, shards, argv);
    }
  }
  if (IsWord(argv[0], "xadd") || IsWord(argv[0], "xtrim")) {
    return runner.Run(*spec, shards[shard], WithoutTrimLimit(argv), &first);
  }
  std::string time;
  const std::vector<std::string_view> absolute = WithAbsoluteTime(spec->name, argv, &time);
  absl::Status status = absolute.empty() ? runner.Run(*spec, shards[shard], argv, &first)
                                         : runner.Run(*FindCommand(absolute), shards[shard], absolute, &first);
  // The source has accepted the command, so its filter is beyond a limit here.
  if (!status.ok() && std::string_view(spec->name).starts_with("bf.")) {
    const std::string why =
        "a Bloom filter whose " + std::string(spec->name) + " fails: " + std::string(status.message());
    return Overwritten(config, shards, {db, argv[1], why});
  }
  const std::optional<UnsupportedTarget> target = status.ok() ? std::nullopt : TargetOfRestore(db, argv);
  return target ? Overwritten(config, shards, *target) : status;
}

}  // namespace skein::node

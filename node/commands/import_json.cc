#include "node/commands/import_json.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/commands/json/json_valkey.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "storage/base/user_data.h"
#include "storage/modules/json/parse.h"
#include "storage/rdb/decoder.h"

namespace skein::node {
namespace {

using storage::JsonSource;

// Whether the word is JSON text with a number that RedisJSON rounds and valkey-json keeps.
bool HasDigitsToLose(std::string_view word) {
  std::string rounded, exact;
  return storage::json::Parse(word, &rounded, {.max_depth = storage::json::kMaxLoadedDepth}).text !=
         storage::json::Parse(word, &exact, storage::json::kStoredText).text;
}

// Without a known source, a command counts as RedisJSON's unless only valkey-json can have accepted it.
absl::Status RunJsonOfSource(const JsonImport& import, const CommandSpec& spec, Args argv) {
  if (import.source == JsonSource::kValkey || !ArityOk(spec, argv.size()))
    return import.run(AsInValkeyJson(spec), argv);
  absl::Status status = import.run(spec, argv);
  if (import.source == JsonSource::kRedis) return status;
  if (!status.ok()) return import.run(AsInValkeyJson(spec), argv).ok() ? absl::OkStatus() : status;
  LOG_IF(WARNING, std::ranges::any_of(argv.subspan(2), HasDigitsToLose))
      << "a number for key " << storage::QuoteUserData(argv[1])
      << " was rounded as in Redis; if the AOF is Valkey's, an RDB file or skein-admin import makes an exact copy";
  return status;
}

// The triples of a key stay together, because their paths can depend on each other.
std::map<std::string_view, std::vector<std::string_view>> JsonMsetByKey(Args argv) {
  std::map<std::string_view, std::vector<std::string_view>> commands;
  for (auto triple = argv.begin() + 1; triple != argv.end(); triple += 3) {
    std::vector<std::string_view>& words = commands[*triple];
    if (words.empty()) words.push_back(argv[0]);
    words.insert(words.end(), triple, triple + 3);
  }
  return commands;
}

UnsupportedTarget FailedJsonKey(const JsonImport& import, std::string_view key, std::string_view command,
                                const absl::Status& status) {
  return {import.db, key, "a JSON document whose " + std::string(command) + " fails: " + std::string(status.message())};
}

absl::Status RunJsonMsetByKey(const JsonImport& import, const CommandSpec& spec, Args argv) {
  absl::Status result;
  for (const auto& [key, words] : JsonMsetByKey(argv)) {
    const absl::Status status = RunJsonOfSource(import, spec, words);
    if (status.ok()) continue;
    const UnsupportedTarget target = FailedJsonKey(import, key, spec.name, status);
    absl::Status rejected = import.reject(target);
    if (!import.skip_unsupported) return rejected;
    // The caller lists only the key of the result.
    const storage::RdbUnsupported skipped{storage::RdbUnsupported::Kind::kKey, import.db, key, target.why};
    LOG_IF(WARNING, !result.ok()) << "skipped " << skipped.Describe();
    result.Update(std::move(rejected));
  }
  return result;
}

// RedisJSON logs a command as the client sent it, including arguments that had no effect on the document and that Skein
// refuses from its own clients. Returns the command without them, which may be a view of *kept.
Args WithoutIgnoredArguments(const CommandSpec& spec, Args argv, std::vector<std::string_view>* kept) {
  if (spec.arity > 0) return argv.first(std::min<size_t>(argv.size(), spec.arity));
  if (std::string_view(spec.name) != "json.arrpop") return argv;
  const auto has_index = [&argv] {
    int64_t index;
    return argv.size() > 3 && ParseInt64(argv[3], &index);
  };
  if (argv.size() > 3 && IsWord(argv[2], "format") && !has_index()) {
    *kept = {argv[0], argv[1]};
    kept->insert(kept->end(), argv.begin() + 4, argv.end());
    argv = *kept;
  }
  return argv.first(has_index() ? 4 : std::min<size_t>(argv.size(), 3));
}

}  // namespace

absl::Status RunImportedJson(const JsonImport& import, const CommandSpec& spec, Args argv) {
  std::vector<std::string_view> kept;
  if (import.source != JsonSource::kValkey) argv = WithoutIgnoredArguments(spec, argv, &kept);
  const bool mset = std::string_view(spec.name) == "json.mset";
  if (!ArityOk(import.source == JsonSource::kRedis ? spec : AsInValkeyJson(spec), argv.size()) ||
      (mset && argv.size() % 3 != 1)) {
    return absl::InvalidArgumentError("it has a wrong number of arguments");
  }
  // The warnings for an unknown source name one key.
  if (mset && (import.skip_unsupported || import.several_shards || import.source == JsonSource::kUnknown))
    return RunJsonMsetByKey(import, spec, argv);
  const absl::Status status = RunJsonOfSource(import, spec, argv);
  if (status.ok()) return absl::OkStatus();
  const bool several = mset && argv.size() > 4;
  return import.reject(
      FailedJsonKey(import, argv[1], several ? "json.mset, maybe for another key," : spec.name, status));
}

}  // namespace skein::node

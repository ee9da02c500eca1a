#include "storage/import/valkey_json.h"

#include <strings.h>

#include <functional>

#include "glog/logging.h"
#include "storage/base/user_data.h"

namespace skein::storage {
namespace {

constexpr std::string_view kFromValkey = "FROM-VALKEY", kFromUnknown = "FROM-UNKNOWN";
constexpr size_t kMaxWarnedKeys = 1000;

bool HasCommandPrefix(std::string_view name, std::string_view prefix) {
  return name.size() >= prefix.size() && strncasecmp(name.data(), prefix.data(), prefix.size()) == 0;
}

// valkey-json applies filters differently to objects and after wildcards, and splits a new member's name at '/'.
bool MayDifferFromValkey(std::string_view path, bool sets) {
  return path.find("?(") != std::string_view::npos || (sets && path.find_first_of("/~") != std::string_view::npos);
}

}  // namespace

JsonSource JsonSourceOf(std::string_view first_word) {
  if (first_word == kFromValkey) return JsonSource::kValkey;
  return first_word == kFromUnknown ? JsonSource::kUnknown : JsonSource::kRedis;
}

absl::Status JsonReplay::Run(JsonSource source, const Argv& argv, absl::FunctionRef<absl::Status(const Argv&)> run) {
  if (source == JsonSource::kRedis || !HasCommandPrefix(argv[0], "JSON.")) return run(argv);
  Argv marked = {source == JsonSource::kValkey ? kFromValkey : kFromUnknown};
  marked.insert(marked.end(), argv.begin(), argv.end());
  if (source == JsonSource::kUnknown) return run(marked);
  const bool several = HasCommandPrefix(argv[0], "JSON.MSET"), sets = several || HasCommandPrefix(argv[0], "JSON.SET");
  for (size_t at = 2; at < argv.size() && (several || at == 2); at += 3) {
    const std::string_view key = argv[at - 1], path = argv[at];
    if (MayDifferFromValkey(path, sets)) WarnAbout(key);
    if (!sets || (path != "$" && path != ".")) continue;
    if (absl::Status status = run({"PERSIST", key}); !status.ok()) return status;
  }
  return run(marked);
}

void JsonReplay::WarnAbout(std::string_view key) {
  if (warned_.size() == kMaxWarnedKeys || !warned_.insert(std::hash<std::string_view>()(key)).second) return;
  LOG(WARNING) << "the result of a JSON command on key " << QuoteUserData(key) << " can differ from Valkey's"
               << (warned_.size() == kMaxWarnedKeys ? ", as can those on further keys, which are not listed" : "")
               << "; an RDB file or skein-admin import makes an exact copy";
}

}  // namespace skein::storage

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

}  // namespace

JsonSource JsonSourceOf(std::string_view first_word) {
  if (first_word == kFromValkey) return JsonSource::kValkey;
  return first_word == kFromUnknown ? JsonSource::kUnknown : JsonSource::kRedis;
}

absl::Status JsonReplay::Run(JsonSource source, const Argv& argv, absl::FunctionRef<absl::Status(const Argv&)> run) {
  if (source == JsonSource::kRedis || !HasCommandPrefix(argv[0], "JSON.")) return run(argv);
  Argv marked = {source == JsonSource::kValkey ? kFromValkey : kFromUnknown};
  marked.insert(marked.end(), argv.begin(), argv.end());
  const bool several = HasCommandPrefix(argv[0], "JSON.MSET"), sets = several || HasCommandPrefix(argv[0], "JSON.SET");
  if (source == JsonSource::kUnknown && argv.size() == 2 && HasCommandPrefix(argv[0], "JSON.CLEAR")) WarnAbout(argv[1]);
  for (size_t at = 2; at < argv.size() && (several || at == 2); at += 3) {
    const std::string_view key = argv[at - 1], path = argv[at];
    const bool sets_root = sets && (path == "$" || path == ".");
    if (source == JsonSource::kUnknown && !sets_root) WarnAbout(key);
    if (source == JsonSource::kUnknown || !sets_root) continue;
    if (absl::Status status = run({"PERSIST", key}); !status.ok()) return status;
  }
  return run(marked);
}

void JsonReplay::WarnAbout(std::string_view key) {
  if (warned_.size() == kMaxWarnedKeys || !warned_.insert(std::hash<std::string_view>()(key)).second) return;
  LOG(WARNING) << "the result of a JSON command on key " << QuoteUserData(key) << " can differ if the AOF is Valkey's"
               << (warned_.size() == kMaxWarnedKeys ? ", as can those on further keys, which are not listed" : "")
               << "; an RDB file or skein-admin import makes an exact copy";
}

}  // namespace skein::storage

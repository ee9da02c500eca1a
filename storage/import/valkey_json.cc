#include "storage/import/valkey_json.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "glog/logging.h"

namespace skein::storage {

absl::Status ValkeyJsonReplay::Prepare(const Argv& argv, absl::FunctionRef<absl::Status(const Argv&)> run) {
  if (argv[0].find('.') == std::string_view::npos) return absl::OkStatus();
  std::string name(argv[0].substr(0, 16));
  std::ranges::transform(name, name.begin(), [](unsigned char c) { return std::toupper(c); });
  if (!name.starts_with("JSON.")) return absl::OkStatus();
  const bool several = name == "JSON.MSET";
  bool may_differ = name == "JSON.CLEAR" || name == "JSON.ARRTRIM";
  for (size_t at = 2; at < argv.size() && (several || at == 2); at += 3) {
    const std::string_view path = argv[at];
    if (path != "$" && path != ".") {
      may_differ |= name == "JSON.DEL" || name == "JSON.FORGET" || path.find_first_of("*?,:") != path.npos ||
                    path.find("..") != path.npos;
    } else if (several || name == "JSON.SET") {
      if (absl::Status status = run({"PERSIST", argv[at - 1]}); !status.ok()) return status;
    }
  }
  LOG_IF(WARNING, may_differ && !warned_)
      << "the result of a JSON command can differ from Valkey's, as can that of later ones; "
         "an RDB file or skein-admin import makes an exact copy";
  warned_ |= may_differ;
  return absl::OkStatus();
}

}  // namespace skein::storage

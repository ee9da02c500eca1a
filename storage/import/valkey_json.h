// Valkey logs and replicates JSON commands as it received them, but Skein runs them as RedisJSON does (docs/json.md).
#ifndef SKEIN_STORAGE_IMPORT_VALKEY_JSON_H_
#define SKEIN_STORAGE_IMPORT_VALKEY_JSON_H_

#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace skein::storage {

// One for each file or connection of Valkey.
class ValkeyJsonReplay {
 public:
  using Argv = std::vector<std::string_view>;

  // Call it before each command. It removes, through `run`, the TTLs that valkey-json removed, and warns about the
  // first command whose result can differ in another way.
  absl::Status Prepare(const Argv& argv, absl::FunctionRef<absl::Status(const Argv&)> run);

 private:
  bool warned_ = false;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_VALKEY_JSON_H_

// Valkey and Redis log and replicate JSON commands as they received them, and their modules give some of them different
// results (docs/json.md). So such a command reaches DataSetOptions::run_command with a prefix that names its source.
#ifndef SKEIN_STORAGE_IMPORT_VALKEY_JSON_H_
#define SKEIN_STORAGE_IMPORT_VALKEY_JSON_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace skein::storage {

// An AOF that does not start with an RDB file has an unknown source.
enum class JsonSource : uint8_t { kRedis, kValkey, kUnknown };

// The source that the first word of a command names. kRedis if it is an ordinary command, without such a word.
JsonSource JsonSourceOf(std::string_view first_word);

// One for each file or connection.
class JsonReplay {
 public:
  using Argv = std::vector<std::string_view>;

  // Passes any command to `run`. For a JSON command of Valkey, it also removes the TTLs that valkey-json removed. For
  // an unknown source, it names the keys for which the result can differ.
  absl::Status Run(JsonSource source, const Argv& argv, absl::FunctionRef<absl::Status(const Argv&)> run);

 private:
  void WarnAbout(std::string_view key);

  std::unordered_set<size_t> warned_;  // hashes of keys
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_VALKEY_JSON_H_

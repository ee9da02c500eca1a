// Runs a JSON write of Redis or Valkey as its source did, for RunImportedCommand.
#ifndef SKEIN_NODE_COMMANDS_IMPORT_JSON_H_
#define SKEIN_NODE_COMMANDS_IMPORT_JSON_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "node/api/command.h"
#include "node/commands/import_forms.h"
#include "storage/import/valkey_json.h"

namespace skein::node {

// The source has accepted the command. If it fails here, Skein cannot hold the result, so the key is unsupported.
struct JsonImport {
  storage::JsonSource source;
  uint32_t db;
  bool skip_unsupported;
  bool several_shards;
  // Runs a command on the storage shard of its first key.
  absl::FunctionRef<absl::Status(const CommandSpec&, Args)> run;
  // Deletes the key if such keys are skipped, and returns its error.
  absl::FunctionRef<absl::Status(const UnsupportedTarget&)> reject;
};

absl::Status RunImportedJson(const JsonImport& import, const CommandSpec& spec, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_IMPORT_JSON_H_

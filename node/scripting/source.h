// Inspects the source of a script or library without running it: its digest and its shebang line.
// Source: the Redis documentation, "Script flags" and "Redis functions". Thread-safe. Error messages are replies.
#ifndef SKEIN_NODE_SCRIPTING_SOURCE_H_
#define SKEIN_NODE_SCRIPTING_SOURCE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace skein::node {

enum ScriptFlag : uint8_t {
  kScriptNoWrites = 1,
  kScriptAllowOom = 2,
  kScriptAllowStale = 4,
  kScriptNoCluster = 8,
  kScriptCrossSlot = 16,
  kScriptUndeclared = 32,    // no shebang, so each command is checked when it is called
  kScriptNamesAllKeys = 64,  // see ScriptProof::only_keyed_commands
  kScriptKeepsToKeys = 128,  // see ScriptProof::keeps_to_keys
};
inline constexpr std::pair<std::string_view, ScriptFlag> kScriptFlagWords[] = {
    {"no-writes", kScriptNoWrites},
    {"allow-oom", kScriptAllowOom},
    {"allow-stale", kScriptAllowStale},
    {"no-cluster", kScriptNoCluster},
    {"allow-cross-slot-keys", kScriptCrossSlot}};
inline constexpr uint8_t kFlagsWithoutShebang = kScriptUndeclared | kScriptCrossSlot;

inline constexpr char kBadName[] =
    "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long";

// Whether a routine may use other storage shards than that of its keys.
constexpr bool MayCrossShards(uint8_t flags) {
  return (flags & kScriptKeepsToKeys) == 0 && (flags & (kScriptCrossSlot | kScriptNamesAllKeys)) != 0;
}
// Whether the script may call PUBLISH. This is assumed if it computes a command name or uses loadstring.
bool SourceMayPublish(std::string_view source);

// Returns the ScriptFlag that `word` names, or 0 if there is no such flag.
uint8_t ScriptFlagOf(std::string_view word);
// Whether `name` is a valid name for a library or a function.
bool IsValidName(std::string_view name);

// Parses the flags from a shebang line such as "#!lua flags=no-writes,allow-stale".
absl::StatusOr<uint8_t> FlagsOfScript(std::string_view source);
// Parses the name from a shebang line such as "#!lua name=mylib".
absl::StatusOr<std::string> NameOfLibrary(std::string_view source);
// The text to compile. Line numbers are preserved.
std::string_view WithoutShebang(std::string_view source);

std::string Sha1Hex(std::string_view bytes);

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SOURCE_H_

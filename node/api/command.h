// The command table's row: what the program acts by. Arity errors, routing, access checks and COMMAND INFO are
// generated from it. What COMMAND DOCS tells of a command stands in node/commands/docs/.
#ifndef SKEIN_NODE_API_COMMAND_H_
#define SKEIN_NODE_API_COMMAND_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/api/call.h"

namespace skein::node {

enum class Scope : uint8_t { kSession, kShard, kAllShards };

// COMMAND flags, as Redis names them.
enum CommandFlag : uint32_t {
  kFlagWrite = 1u << 0,
  kFlagReadonly = 1u << 1,
  kFlagDenyOom = 1u << 2,
  kFlagAdmin = 1u << 3,
  kFlagPubsub = 1u << 4,
  kFlagNoscript = 1u << 5,
  kFlagBlocking = 1u << 6,
  kFlagLoading = 1u << 7,
  kFlagStale = 1u << 8,
  kFlagSkipMonitor = 1u << 9,
  kFlagSkipSlowlog = 1u << 10,
  kFlagAsking = 1u << 11,
  kFlagFast = 1u << 12,
  kFlagNoAuth = 1u << 13,
  kFlagMayReplicate = 1u << 14,
  kFlagNoMandatoryKeys = 1u << 15,
  kFlagAllowBusy = 1u << 16,
  kFlagNoMulti = 1u << 17,
  kFlagMovableKeys = 1u << 18,
  kFlagNoAsyncLoading = 1u << 19,
  // The remaining flags are Skein's own, and are not shown.
  // It names no keys, but answers from those of all slots. It therefore waits and is routed as a command with keys is.
  kFlagUsesAllSlots = 1u << 27,
  // In a sharded cluster, any node accepts it and asks the owners of all slots. It cannot be part of a transaction
  // there.
  kFlagAsksOwners = 1u << 28,
  // The import of an AOF treats it as an unknown command.
  kFlagNoImport = 1u << 29,
  // Of scope kSession, but it runs with the locks of all storage shards.
  kFlagLocksAll = 1u << 30,
  // It only uses the script cache.
  kFlagScriptCache = 1u << 31,
};

// ACL categories, as Redis names them ("@keyspace", …).
enum AclCategory : uint32_t {
  kAclKeyspace = 1u << 0,
  kAclRead = 1u << 1,
  kAclWrite = 1u << 2,
  kAclSet = 1u << 3,
  kAclSortedSet = 1u << 4,
  kAclList = 1u << 5,
  kAclHash = 1u << 6,
  kAclString = 1u << 7,
  kAclBitmap = 1u << 8,
  kAclHyperLogLog = 1u << 9,
  kAclGeo = 1u << 10,
  kAclStream = 1u << 11,
  kAclPubsub = 1u << 12,
  kAclAdmin = 1u << 13,
  kAclFast = 1u << 14,
  kAclSlow = 1u << 15,
  kAclBlocking = 1u << 16,
  kAclDangerous = 1u << 17,
  kAclConnection = 1u << 18,
  kAclTransaction = 1u << 19,
  kAclScripting = 1u << 20,
  kAclSearch = 1u << 21,
  kAclFirstOfModules = 1u << 22,  // node/api/module_acl.h
};

// A key specification (COMMAND INFO, "key specs"): index or keyword search, range or keynum.
struct KeySpec {
  enum Flag : uint32_t {
    kRo = 1,
    kRw = 2,
    kOw = 4,
    kRm = 8,
    kAccess = 16,
    kUpdate = 32,
    kInsert = 64,
    kDelete = 128,
    kNotKey = 256,
    kIncomplete = 512,
    kVariableFlags = 1024,
  };
  uint32_t flags = 0;
  const char* keyword = nullptr;                         // null: begin_search by index
  int index = 1;                                         // index, or where the keyword search starts
  bool by_keynum = false;                                // find_keys: keynum instead of range
  int last_key = 0, step = 1, limit = 0;                 // range
  int keynum_index = 0, first_key = 0, keynum_step = 1;  // keynum
  const char* notes = nullptr;                           // for COMMAND INFO only
  // COMMAND INFO calls it unknown. With a keyword the key is behind that all the same; without, there is none to find.
  bool unknown = false;
};

// Which arguments of a command are credentials. See RedactSecrets (node/stats/secrets.h).
enum class Secrets : uint8_t {
  kNone,
  kAll,
  kHelloAuth,     // AUTH username password
  kMigrateAuth,   // AUTH password, AUTH2 username password
  kConfigValues,  // the values of sensitive directives
};

// node/commands/rows.h makes one in a line.
struct CommandSpec {
  const char* name;  // lower case; a subcommand has its own word only ("setname")
  int arity;         // as Redis: negative is a minimum
  uint32_t flags;
  uint32_t acl;  // explicit categories; the implied ones are derived
  Scope scope;
  // Null for a container that does nothing by itself (OBJECT, CLIENT, …): with an unknown subcommand, UnknownCommand.
  void (*run)(Call&);
  std::span<const KeySpec> keys = {};
  std::span<const CommandSpec> subcommands = {};
  // kAllShards: makes the reply of the shards' partials.
  void (*merge)(Call&, std::span<const std::string_view> partials) = nullptr;
  // kShard without keys: the slot whose shard runs it (CLUSTER COUNTKEYSINSLOT). nullopt: `run` is
  // called with shard == null, to write the error.
  std::optional<uint16_t> (*route)(Args) = nullptr;
  const char* parent = nullptr;  // of a subcommand: the container's name
  Secrets secrets = Secrets::kNone;
};

// Finds the command of these words, as FindCommand in commands/table.h does.
using CommandLookup = const CommandSpec* (*)(Args argv);

// Number of words is right for the command.
inline bool ArityOk(const CommandSpec& spec, size_t argc) {
  return spec.arity >= 0 ? argc == static_cast<size_t>(spec.arity) : argc >= static_cast<size_t>(-spec.arity);
}
// EVAL, FCALL and their relatives.
inline bool RunsScript(const CommandSpec& spec) { return (spec.acl & kAclScripting) != 0 && !spec.keys.empty(); }
// A forwarded search command whose last argument starts with this byte asks only for this node's part of the answer.
inline constexpr char kShardRequestMark = 0;
// Positions of the keys in argv, by the key specifications. Empty if there are none. Returns false if the arguments are
// invalid for the specification (keynum not a number, …).
bool FindKeys(const CommandSpec& spec, Args argv, std::vector<uint32_t>* positions);
// Calls `fn` with the position of each key and what the command does with it (KeySpec::Flag). Specifications for which
// the arguments are invalid are skipped.
void ForEachKey(const CommandSpec& spec, Args argv, absl::FunctionRef<void(uint32_t position, uint32_t flags)> fn);
// "ERR unknown command 'x', with args beginning with: 'a' 'b' " and the arity and subcommand errors, as Redis words
// them.
void UnknownCommand(Args argv, absl::FunctionRef<const CommandSpec*(Args)> lookup, ReplyWriter* reply);
void WrongArity(const CommandSpec& spec, ReplyWriter* reply);

}  // namespace skein::node

#endif  // SKEIN_NODE_API_COMMAND_H_

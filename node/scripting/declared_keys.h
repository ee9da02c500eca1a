// Proves from the source of a script or library which keys it can use, and therefore which locks it needs.
#ifndef SKEIN_NODE_SCRIPTING_DECLARED_KEYS_H_
#define SKEIN_NODE_SCRIPTING_DECLARED_KEYS_H_

#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/api/command.h"
#include "node/api/key_reach.h"

namespace skein::node {

struct ScriptProof {
  ScriptReach reach = ScriptReach::kAnything;
  // Whether each call has an element of KEYS as its first key, or is a session command other than SELECT. Unlike
  // kDeclaredFirstKeys, this allows commands such as SORT, which stay in the storage shard of that key.
  bool keeps_to_keys = false;
  // Whether each call is a command on keys or a session command, unlike DBSIZE for example.
  bool only_keyed_commands = false;
  // Whether no call names another database, as MOVE does. Only meaningful with kDeclaredKeys.
  bool one_database = false;
};

// Nothing is proven unless every call names its command in quotes. A key counts as declared if it is KEYS[...],
// unpack(KEYS), or a local variable that always holds an element of KEYS.
//
// The source must have compiled, and must not have its shebang. `lookup` returns null for an unknown command.
ScriptProof ProveScript(std::string_view source, absl::FunctionRef<const CommandSpec*(Args)> lookup);

// The same for all functions of a library. The reach is at best kAnyKeys, because a library can keep the keys of one
// call for a later one.
ScriptProof ProveLibrary(std::string_view source, absl::FunctionRef<const CommandSpec*(Args)> lookup);

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_DECLARED_KEYS_H_

// Proves from a script's source that it uses only the keys in KEYS, and therefore needs only the lock for those keys.
#ifndef SKEIN_NODE_SCRIPTING_DECLARED_KEYS_H_
#define SKEIN_NODE_SCRIPTING_DECLARED_KEYS_H_

#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/api/command.h"

namespace skein::node {

// Returns true only if every call names its command in quotes, and passes as the first key an element of KEYS or a
// local variable that always holds one. The other keys of a command must be in the same slot anyway.
//
// The source must have compiled, and must not have its shebang. `lookup` returns null for an unknown command.
bool UsesOnlyDeclaredKeys(std::string_view source, absl::FunctionRef<const CommandSpec*(Args)> lookup);

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_DECLARED_KEYS_H_

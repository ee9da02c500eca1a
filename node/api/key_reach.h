// Says which commands and scripts keep to their keys, and can therefore run under the locks of those keys' slots.
// Thread-safe.
#ifndef SKEIN_NODE_API_KEY_REACH_H_
#define SKEIN_NODE_API_KEY_REACH_H_

#include <cstdint>

#include "node/api/command.h"

namespace skein::node {

// Whether, with any arguments, the command uses nothing of a storage shard but the keys that FindKeys reports, in any
// database. It is false for a command that has no key specs or runs a script.
bool UsesOnlyItsKeys(const CommandSpec& spec);

// What the source of a script or function proves about its calls. Each value implies those after it.
enum class ScriptReach : uint8_t {
  kDeclaredKeys,       // All keys of each call are elements of KEYS.
  kDeclaredFirstKeys,  // The first key of each call is an element of KEYS.
  kAnyKeys,            // Each command satisfies UsesOnlyItsKeys, or is TIME, PING, ECHO, PUBLISH or SPUBLISH.
  kAnything,
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_KEY_REACH_H_

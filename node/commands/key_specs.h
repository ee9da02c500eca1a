// Common key specifications, named after their flags in COMMAND INFO. Others are defined next to their command.
#ifndef SKEIN_NODE_COMMANDS_KEY_SPECS_H_
#define SKEIN_NODE_COMMANDS_KEY_SPECS_H_

#include "node/api/command.h"

namespace skein::node {

// The first argument is the key. RO: read-only; RW: read and written; OW: overwritten.
inline constexpr KeySpec kKeyRo[] = {{.flags = KeySpec::kRo}};  // returns only metadata
inline constexpr KeySpec kKeyRoAccess[] = {{.flags = KeySpec::kRo | KeySpec::kAccess}};
inline constexpr KeySpec kKeyRwInsert[] = {{.flags = KeySpec::kRw | KeySpec::kInsert}};
inline constexpr KeySpec kKeyRwUpdate[] = {{.flags = KeySpec::kRw | KeySpec::kUpdate}};
inline constexpr KeySpec kKeyRwDelete[] = {{.flags = KeySpec::kRw | KeySpec::kDelete}};
inline constexpr KeySpec kKeyRwAccessUpdate[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kUpdate}};
inline constexpr KeySpec kKeyRwAccessDelete[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete}};
inline constexpr KeySpec kKeyOwInsert[] = {{.flags = KeySpec::kOw | KeySpec::kInsert}};
inline constexpr KeySpec kKeyOwUpdate[] = {{.flags = KeySpec::kOw | KeySpec::kUpdate}};
// Reads the value, and may set when it expires.
inline constexpr KeySpec kKeyRwAccessTtl[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kUpdate,
     .notes = "Counts as a write, since the options can alter the expiration"}};

// Every argument is a key.
inline constexpr KeySpec kKeysRo[] = {{.flags = KeySpec::kRo, .last_key = -1}};
inline constexpr KeySpec kKeysRoAccess[] = {{.flags = KeySpec::kRo | KeySpec::kAccess, .last_key = -1}};
inline constexpr KeySpec kKeysRmDelete[] = {{.flags = KeySpec::kRm | KeySpec::kDelete, .last_key = -1}};

// The keys are counted: SINTERCARD numkeys key ....
inline constexpr KeySpec kCountedKeysRoAccess[] = {
    {.flags = KeySpec::kRo | KeySpec::kAccess, .by_keynum = true, .first_key = 1}};

inline constexpr KeySpec kCountedKeysRwAccessDelete[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete, .by_keynum = true, .first_key = 1}};

// For blocking commands, whose timeout follows the keys or precedes numkeys.
inline constexpr KeySpec kKeysTimeoutRwAccessDelete[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete, .last_key = -2}};
inline constexpr KeySpec kTimeoutCountedKeysRwAccessDelete[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete, .index = 2, .by_keynum = true, .first_key = 1}};

// Moves an element from the first key to the second.
inline constexpr KeySpec kKeysFromTo[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete},
                                          {.flags = KeySpec::kRw | KeySpec::kInsert, .index = 2}};

// The first key stores a result computed from the others.
inline constexpr KeySpec kKeyOwFromKeys[] = {{.flags = KeySpec::kOw | KeySpec::kUpdate},
                                             {.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2, .last_key = -1}};
inline constexpr KeySpec kKeyRwFromKeys[] = {{.flags = KeySpec::kRw | KeySpec::kUpdate},
                                             {.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2, .last_key = -1}};

inline constexpr KeySpec kKeyOwFromKey[] = {{.flags = KeySpec::kOw | KeySpec::kUpdate},
                                            {.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2}};
inline constexpr KeySpec kKeyOwFromCountedKeys[] = {
    {.flags = KeySpec::kOw | KeySpec::kUpdate},
    {.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2, .by_keynum = true, .first_key = 1}};

// The key follows a subcommand: OBJECT FREQ key.
inline constexpr KeySpec kSubcommandKeyRo[] = {{.flags = KeySpec::kRo, .index = 2}};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_KEY_SPECS_H_

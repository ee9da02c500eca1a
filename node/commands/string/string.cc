// The rows of the string commands.
#include "node/commands/string/string.h"

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr KeySpec kDelifeqKeys[] = {{.flags = KeySpec::kRm | KeySpec::kDelete}};
constexpr KeySpec kSetKey[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kUpdate | KeySpec::kVariableFlags,
                                .notes = "The old value is read only with GET"}};
constexpr KeySpec kMsetKeys[] = {{.flags = KeySpec::kOw | KeySpec::kUpdate, .last_key = -1, .step = 2}};
constexpr KeySpec kMsetnxKeys[] = {{.flags = KeySpec::kOw | KeySpec::kInsert, .last_key = -1, .step = 2}};
constexpr KeySpec kMsetexKeys[] = {
    {.flags = KeySpec::kOw | KeySpec::kUpdate, .by_keynum = true, .first_key = 1, .keynum_step = 2}};
constexpr KeySpec kDelexKey[] = {{.flags = KeySpec::kRw | KeySpec::kDelete | KeySpec::kVariableFlags}};
constexpr KeySpec kLcsKeys[] = {{.flags = KeySpec::kRo | KeySpec::kAccess, .last_key = 1}};

constexpr uint32_t kChanges = kFlagWrite | kFlagDenyOom;

constexpr CommandSpec kStringCommands[] = {
    OnKeys("set", -3, kChanges, kAclString, RunSet, kSetKey),
    OnKeys("setnx", 3, kChanges | kFlagFast, kAclString, RunSetnx, kKeyOwInsert),
    OnKeys("setex", 4, kChanges, kAclString, RunSetex, kKeyOwUpdate),
    OnKeys("psetex", 4, kChanges, kAclString, RunPsetex, kKeyOwUpdate),
    OnKeys("get", 2, kFlagReadonly | kFlagFast, kAclString, RunGet, kKeyRoAccess),
    OnKeys("getex", -2, kFlagWrite | kFlagFast, kAclString, RunGetex, kKeyRwAccessTtl),
    OnKeys("getdel", 2, kFlagWrite | kFlagFast, kAclString, RunGetdel, kKeyRwAccessDelete),
    OnKeys("getset", 3, kChanges | kFlagFast, kAclString, RunGetset, kKeyRwAccessUpdate),
    OnKeys("mget", -2, kFlagReadonly | kFlagFast, kAclString, RunMget, kKeysRoAccess),
    OnKeys("mset", -3, kChanges, kAclString, RunMset, kMsetKeys),
    OnKeys("msetnx", -3, kChanges, kAclString, RunMsetnx, kMsetnxKeys),
    OnKeys("msetex", -4, kChanges | kFlagMovableKeys, kAclString, RunMsetex, kMsetexKeys),
    OnKeys("delex", -2, kFlagWrite | kFlagFast, kAclString, RunDelex, kDelexKey),
    OnKeys("delifeq", 3, kFlagWrite | kFlagFast, kAclString, RunDelifeq, kDelifeqKeys),
    OnKeys("digest", 2, kFlagReadonly | kFlagFast, kAclString, RunDigest, kKeyRoAccess),
    OnKeys("append", 3, kChanges | kFlagFast, kAclString, RunAppend, kKeyRwInsert),
    OnKeys("strlen", 2, kFlagReadonly | kFlagFast, kAclString, RunStrlen, kKeyRo),
    OnKeys("setrange", 4, kChanges, kAclString, RunSetrange, kKeyRwUpdate),
    OnKeys("getrange", 4, kFlagReadonly, kAclString, RunGetrange, kKeyRoAccess),
    OnKeys("substr", 4, kFlagReadonly, kAclString, RunGetrange, kKeyRoAccess),
    OnKeys("incr", 2, kChanges | kFlagFast, kAclString, RunIncr, kKeyRwAccessUpdate),
    OnKeys("decr", 2, kChanges | kFlagFast, kAclString, RunDecr, kKeyRwAccessUpdate),
    OnKeys("incrby", 3, kChanges | kFlagFast, kAclString, RunIncrby, kKeyRwAccessUpdate),
    OnKeys("decrby", 3, kChanges | kFlagFast, kAclString, RunDecrby, kKeyRwAccessUpdate),
    OnKeys("incrbyfloat", 3, kChanges | kFlagFast, kAclString, RunIncrbyfloat, kKeyRwAccessUpdate),
    OnKeys("increx", -2, kChanges | kFlagFast, kAclString, RunIncrex, kKeyRwAccessUpdate),
    OnKeys("lcs", -3, kFlagReadonly, kAclString, RunLcs, kLcsKeys),
};

}  // namespace

std::span<const CommandSpec> StringCommands() { return kStringCommands; }

}  // namespace skein::node

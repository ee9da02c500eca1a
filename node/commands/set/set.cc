// The rows of the set commands.
#include "node/commands/set/set.h"

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kWriteFast = kFlagWrite | kFlagFast;  // takes no more memory
constexpr uint32_t kReadsFast = kFlagReadonly | kFlagFast;
constexpr uint32_t kStores = kFlagWrite | kFlagDenyOom;

constexpr CommandSpec kSetCommands[] = {
    OnKeys("sadd", -3, kStores | kFlagFast, kAclSet, RunSadd, kKeyRwInsert),
    OnKeys("scard", 2, kReadsFast, kAclSet, RunScard, kKeyRo),
    OnKeys("sdiff", -2, kFlagReadonly, kAclSet, RunSdiff, kKeysRoAccess),
    OnKeys("sdiffcard", -3, kFlagReadonly | kFlagMovableKeys, kAclSet, RunSdiffcard, kCountedKeysRoAccess),
    OnKeys("sdiffstore", -3, kStores, kAclSet, RunSdiffstore, kKeyOwFromKeys),
    OnKeys("sinter", -2, kFlagReadonly, kAclSet, RunSinter, kKeysRoAccess),
    OnKeys("sintercard", -3, kFlagReadonly | kFlagMovableKeys, kAclSet, RunSintercard, kCountedKeysRoAccess),
    OnKeys("sinterstore", -3, kStores, kAclSet, RunSinterstore, kKeyOwFromKeys),
    OnKeys("sismember", 3, kReadsFast, kAclSet, RunSismember, kKeyRo),
    OnKeys("smembers", 2, kFlagReadonly, kAclSet, RunSmembers, kKeyRoAccess),
    OnKeys("smismember", -3, kReadsFast, kAclSet, RunSmismember, kKeyRoAccess),
    OnKeys("smove", 4, kWriteFast, kAclSet, RunSmove, kKeysFromTo),
    OnKeys("spop", -2, kWriteFast, kAclSet, RunSpop, kKeyRwAccessDelete),
    OnKeys("srandmember", -2, kFlagReadonly, kAclSet, RunSrandmember, kKeyRoAccess),
    OnKeys("srem", -3, kWriteFast, kAclSet, RunSrem, kKeyRwDelete),
    OnKeys("sscan", -3, kFlagReadonly, kAclSet, RunSscan, kKeyRoAccess),
    OnKeys("sunion", -2, kFlagReadonly, kAclSet, RunSunion, kKeysRoAccess),
    OnKeys("sunioncard", -3, kFlagReadonly | kFlagMovableKeys, kAclSet, RunSunioncard, kCountedKeysRoAccess),
    OnKeys("sunionstore", -3, kStores, kAclSet, RunSunionstore, kKeyOwFromKeys),
};

}  // namespace

std::span<const CommandSpec> SetCommands() { return kSetCommands; }

}  // namespace skein::node

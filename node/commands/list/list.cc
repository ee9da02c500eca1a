// The rows of the list commands.
#include "node/commands/list/list.h"

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kWriteFast = kFlagWrite | kFlagFast;  // takes no more memory
constexpr uint32_t kStores = kFlagWrite | kFlagDenyOom;

constexpr CommandSpec kListCommands[] = {
    OnKeys("blmove", 6, kStores | kFlagBlocking, kAclList, RunBlmove, kKeysFromTo),
    OnKeys("blmovem", -6, kStores | kFlagBlocking, kAclList, RunBlmovem, kKeysFromTo),
    OnKeys("blmpop", -5, kFlagWrite | kFlagBlocking | kFlagMovableKeys, kAclList, RunBlmpop,
           kTimeoutCountedKeysRwAccessDelete),
    OnKeys("blpop", -3, kFlagWrite | kFlagBlocking, kAclList, RunBlpop, kKeysTimeoutRwAccessDelete),
    OnKeys("brpop", -3, kFlagWrite | kFlagBlocking, kAclList, RunBrpop, kKeysTimeoutRwAccessDelete),
    OnKeys("brpoplpush", 4, kStores | kFlagBlocking, kAclList, RunBrpoplpush, kKeysFromTo),
    OnKeys("lindex", 3, kFlagReadonly, kAclList, RunLindex, kKeyRoAccess),
    OnKeys("linsert", 5, kStores, kAclList, RunLinsert, kKeyRwInsert),
    OnKeys("llen", 2, kFlagReadonly | kFlagFast, kAclList, RunLlen, kKeyRo),
    OnKeys("lmove", 5, kStores, kAclList, RunLmove, kKeysFromTo),
    OnKeys("lmovem", -5, kStores, kAclList, RunLmovem, kKeysFromTo),
    OnKeys("lmpop", -4, kFlagWrite | kFlagMovableKeys, kAclList, RunLmpop, kCountedKeysRwAccessDelete),
    OnKeys("lpop", -2, kWriteFast, kAclList, RunLpop, kKeyRwAccessDelete),
    OnKeys("lpos", -3, kFlagReadonly, kAclList, RunLpos, kKeyRoAccess),
    OnKeys("lpush", -3, kStores | kFlagFast, kAclList, RunLpush, kKeyRwInsert),
    OnKeys("lpushx", -3, kStores | kFlagFast, kAclList, RunLpushx, kKeyRwInsert),
    OnKeys("lrange", 4, kFlagReadonly, kAclList, RunLrange, kKeyRoAccess),
    OnKeys("lrem", 4, kFlagWrite, kAclList, RunLrem, kKeyRwDelete),
    OnKeys("lset", 4, kStores, kAclList, RunLset, kKeyRwUpdate),
    OnKeys("ltrim", 4, kFlagWrite, kAclList, RunLtrim, kKeyRwDelete),
    OnKeys("rpop", -2, kWriteFast, kAclList, RunRpop, kKeyRwAccessDelete),
    OnKeys("rpoplpush", 3, kStores, kAclList, RunRpoplpush, kKeysFromTo),
    OnKeys("rpush", -3, kStores | kFlagFast, kAclList, RunRpush, kKeyRwInsert),
    OnKeys("rpushx", -3, kStores | kFlagFast, kAclList, RunRpushx, kKeyRwInsert),
};

}  // namespace

std::span<const CommandSpec> ListCommands() { return kListCommands; }

}  // namespace skein::node

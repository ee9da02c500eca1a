// The rows of the hash commands.
#include "node/commands/hash/hash.h"

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kWrites = kFlagWrite | kFlagDenyOom | kFlagFast;
constexpr uint32_t kWriteFast = kFlagWrite | kFlagFast;  // takes no more memory
constexpr uint32_t kReadsFast = kFlagReadonly | kFlagFast;

constexpr CommandSpec kHashCommands[] = {
    OnKeys("hdel", -3, kWriteFast, kAclHash, RunHdel, kKeyRwDelete),
    OnKeys("hexists", 3, kReadsFast, kAclHash, RunHexists, kKeyRo),
    OnKeys("hexpire", -6, kWriteFast, kAclHash, RunHexpire, kKeyRwUpdate),
    OnKeys("hexpireat", -6, kWriteFast, kAclHash, RunHexpireat, kKeyRwUpdate),
    OnKeys("hexpiretime", -5, kReadsFast, kAclHash, RunHexpiretime, kKeyRoAccess),
    OnKeys("hget", 3, kReadsFast, kAclHash, RunHget, kKeyRoAccess),
    OnKeys("hgetall", 2, kFlagReadonly, kAclHash, RunHgetall, kKeyRoAccess),
    OnKeys("hgetdel", -5, kWriteFast, kAclHash, RunHgetdel, kKeyRwAccessDelete),
    OnKeys("hgetex", -5, kWriteFast, kAclHash, RunHgetex, kKeyRwAccessTtl),
    OnKeys("hincrby", 4, kWrites, kAclHash, RunHincrby, kKeyRwAccessUpdate),
    OnKeys("hincrbyfloat", 4, kWrites, kAclHash, RunHincrbyfloat, kKeyRwAccessUpdate),
    OnKeys("hkeys", 2, kFlagReadonly, kAclHash, RunHkeys, kKeyRoAccess),
    OnKeys("hlen", 2, kReadsFast, kAclHash, RunHlen, kKeyRo),
    OnKeys("hmget", -3, kReadsFast, kAclHash, RunHmget, kKeyRoAccess),
    OnKeys("hmset", -4, kWrites, kAclHash, RunHmset, kKeyRwUpdate),
    OnKeys("hpersist", -5, kWriteFast, kAclHash, RunHpersist, kKeyRwUpdate),
    OnKeys("hpexpire", -6, kWriteFast, kAclHash, RunHpexpire, kKeyRwUpdate),
    OnKeys("hpexpireat", -6, kWriteFast, kAclHash, RunHpexpireat, kKeyRwUpdate),
    OnKeys("hpexpiretime", -5, kReadsFast, kAclHash, RunHpexpiretime, kKeyRoAccess),
    OnKeys("hpttl", -5, kReadsFast, kAclHash, RunHpttl, kKeyRoAccess),
    OnKeys("hrandfield", -2, kFlagReadonly, kAclHash, RunHrandfield, kKeyRoAccess),
    OnKeys("hscan", -3, kFlagReadonly, kAclHash, RunHscan, kKeyRoAccess),
    OnKeys("hset", -4, kWrites, kAclHash, RunHset, kKeyRwUpdate),
    OnKeys("hsetex", -6, kWrites, kAclHash, RunHsetex, kKeyRwUpdate),
    OnKeys("hsetnx", 4, kWrites, kAclHash, RunHsetnx, kKeyRwInsert),
    OnKeys("hstrlen", 3, kReadsFast, kAclHash, RunHstrlen, kKeyRo),
    OnKeys("httl", -5, kReadsFast, kAclHash, RunHttl, kKeyRoAccess),
    OnKeys("hvals", 2, kFlagReadonly, kAclHash, RunHvals, kKeyRoAccess),
};

}  // namespace

std::span<const CommandSpec> HashCommands() { return kHashCommands; }

}  // namespace skein::node

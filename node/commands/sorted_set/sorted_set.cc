// The rows of the sorted set commands.
#include "node/commands/sorted_set/sorted_set.h"

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kWriteFast = kFlagWrite | kFlagFast;  // takes no more memory
constexpr uint32_t kReadsFast = kFlagReadonly | kFlagFast;
constexpr uint32_t kReadsCounted = kFlagReadonly | kFlagMovableKeys;
constexpr uint32_t kStores = kFlagWrite | kFlagDenyOom;
constexpr uint32_t kWaits = kFlagWrite | kFlagBlocking;
constexpr uint32_t kStoresCounted = kStores | kFlagMovableKeys;

constexpr CommandSpec kSortedSetCommands[] = {
    OnKeys("bzmpop", -5, kWaits | kFlagMovableKeys, kAclSortedSet, RunBzmpop, kTimeoutCountedKeysRwAccessDelete),
    OnKeys("bzpopmax", -3, kWaits | kFlagFast, kAclSortedSet, RunBzpopmax, kKeysTimeoutRwAccessDelete),
    OnKeys("bzpopmin", -3, kWaits | kFlagFast, kAclSortedSet, RunBzpopmin, kKeysTimeoutRwAccessDelete),
    OnKeys("zadd", -4, kStores | kFlagFast, kAclSortedSet, RunZadd, kKeyRwUpdate),
    OnKeys("zcard", 2, kReadsFast, kAclSortedSet, RunZcard, kKeyRo),
    OnKeys("zcount", 4, kReadsFast, kAclSortedSet, RunZcount, kKeyRoAccess),
    OnKeys("zdiff", -3, kReadsCounted, kAclSortedSet, RunZdiff, kCountedKeysRoAccess),
    OnKeys("zdiffstore", -4, kStoresCounted, kAclSortedSet, RunZdiffstore, kKeyOwFromCountedKeys),
    OnKeys("zincrby", 4, kStores | kFlagFast, kAclSortedSet, RunZincrby, kKeyRwAccessUpdate),
    OnKeys("zinter", -3, kReadsCounted, kAclSortedSet, RunZinter, kCountedKeysRoAccess),
    OnKeys("zintercard", -3, kReadsCounted, kAclSortedSet, RunZintercard, kCountedKeysRoAccess),
    OnKeys("zinterstore", -4, kStoresCounted, kAclSortedSet, RunZinterstore, kKeyOwFromCountedKeys),
    OnKeys("zlexcount", 4, kReadsFast, kAclSortedSet, RunZlexcount, kKeyRoAccess),
    OnKeys("zmpop", -4, kFlagWrite | kFlagMovableKeys, kAclSortedSet, RunZmpop, kCountedKeysRwAccessDelete),
    OnKeys("zmscore", -3, kReadsFast, kAclSortedSet, RunZmscore, kKeyRoAccess),
    OnKeys("zpopmax", -2, kWriteFast, kAclSortedSet, RunZpopmax, kKeyRwAccessDelete),
    OnKeys("zpopmin", -2, kWriteFast, kAclSortedSet, RunZpopmin, kKeyRwAccessDelete),
    OnKeys("zrandmember", -2, kFlagReadonly, kAclSortedSet, RunZrandmember, kKeyRoAccess),
    OnKeys("zrange", -4, kFlagReadonly, kAclSortedSet, RunZrange, kKeyRoAccess),
    OnKeys("zrangebylex", -4, kFlagReadonly, kAclSortedSet, RunZrangebylex, kKeyRoAccess),
    OnKeys("zrangebyscore", -4, kFlagReadonly, kAclSortedSet, RunZrangebyscore, kKeyRoAccess),
    OnKeys("zrangestore", -5, kStores, kAclSortedSet, RunZrangestore, kKeyOwFromKey),
    OnKeys("zrank", -3, kReadsFast, kAclSortedSet, RunZrank, kKeyRoAccess),
    OnKeys("zrem", -3, kWriteFast, kAclSortedSet, RunZrem, kKeyRwDelete),
    OnKeys("zremrangebylex", 4, kFlagWrite, kAclSortedSet, RunZremrangebylex, kKeyRwDelete),
    OnKeys("zremrangebyrank", 4, kFlagWrite, kAclSortedSet, RunZremrangebyrank, kKeyRwDelete),
    OnKeys("zremrangebyscore", 4, kFlagWrite, kAclSortedSet, RunZremrangebyscore, kKeyRwDelete),
    OnKeys("zrevrange", -4, kFlagReadonly, kAclSortedSet, RunZrevrange, kKeyRoAccess),
    OnKeys("zrevrangebylex", -4, kFlagReadonly, kAclSortedSet, RunZrevrangebylex, kKeyRoAccess),
    OnKeys("zrevrangebyscore", -4, kFlagReadonly, kAclSortedSet, RunZrevrangebyscore, kKeyRoAccess),
    OnKeys("zrevrank", -3, kReadsFast, kAclSortedSet, RunZrevrank, kKeyRoAccess),
    OnKeys("zscan", -3, kFlagReadonly, kAclSortedSet, RunZscan, kKeyRoAccess),
    OnKeys("zscore", 3, kReadsFast, kAclSortedSet, RunZscore, kKeyRoAccess),
    OnKeys("zunion", -3, kReadsCounted, kAclSortedSet, RunZunion, kCountedKeysRoAccess),
    OnKeys("zunionstore", -4, kStoresCounted, kAclSortedSet, RunZunionstore, kKeyOwFromCountedKeys),
};

}  // namespace

std::span<const CommandSpec> SortedSetCommands() { return kSortedSetCommands; }

}  // namespace skein::node

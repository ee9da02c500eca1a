// The rows of the commands on times to live.
#include "node/commands/families.h"
#include "node/commands/generic/generic.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kWrites = kFlagWrite | kFlagFast, kReads = kFlagReadonly | kFlagFast;

constexpr CommandSpec kExpireCommands[] = {
    OnKeys("expire", -3, kWrites, kAclKeyspace, RunExpire, kKeyRwUpdate),
    OnKeys("pexpire", -3, kWrites, kAclKeyspace, RunPexpire, kKeyRwUpdate),
    OnKeys("expireat", -3, kWrites, kAclKeyspace, RunExpireat, kKeyRwUpdate),
    OnKeys("pexpireat", -3, kWrites, kAclKeyspace, RunPexpireat, kKeyRwUpdate),
    OnKeys("expiretime", 2, kReads, kAclKeyspace, RunExpiretime, kKeyRoAccess),
    OnKeys("pexpiretime", 2, kReads, kAclKeyspace, RunPexpiretime, kKeyRoAccess),
    OnKeys("ttl", 2, kReads, kAclKeyspace, RunTtl, kKeyRoAccess),
    OnKeys("pttl", 2, kReads, kAclKeyspace, RunPttl, kKeyRoAccess),
    OnKeys("persist", 2, kWrites, kAclKeyspace, RunPersist, kKeyRwUpdate),
};

}  // namespace

std::span<const CommandSpec> ExpireCommands() { return kExpireCommands; }

}  // namespace skein::node

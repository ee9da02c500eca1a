// The rows of the commands on keys of any type and on databases; those on times to live: generic_expire_rows.cc.
#include "node/commands/generic/generic.h"

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr KeySpec kRenameKeys[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete},
                                   {.flags = KeySpec::kOw | KeySpec::kUpdate, .index = 2}};
constexpr KeySpec kRenamenxKeys[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete},
                                     {.flags = KeySpec::kOw | KeySpec::kInsert, .index = 2}};
constexpr KeySpec kCopyKeys[] = {{.flags = KeySpec::kRo | KeySpec::kAccess},
                                 {.flags = KeySpec::kOw | KeySpec::kUpdate, .index = 2}};

constexpr KeySpec kSortKeys[] = {{.flags = KeySpec::kRo | KeySpec::kAccess},
                                 {.flags = KeySpec::kRo | KeySpec::kAccess,
                                  .notes = "Keys that BY and GET patterns expand to, which are known only at run time",
                                  .unknown = true},
                                 {.flags = KeySpec::kOw | KeySpec::kUpdate,
                                  .keyword = "store",
                                  .index = 2,
                                  .notes = "The destination of STORE, which has no fixed position",
                                  .unknown = true}};
constexpr uint32_t kAclSort = kAclDangerous | kAclList | kAclSet | kAclSortedSet;

constexpr CommandSpec kObjectRows[] = {
    OnKeys("encoding", 3, kFlagReadonly, kAclKeyspace, RunObjectEncoding, kSubcommandKeyRo),
    OnKeys("freq", 3, kFlagReadonly, kAclKeyspace, RunObjectFreq, kSubcommandKeyRo),
    OnSession("help", 2, kFlagLoading | kFlagStale, kAclKeyspace, RunObjectHelp),
    OnKeys("idletime", 3, kFlagReadonly, kAclKeyspace, RunObjectIdletime, kSubcommandKeyRo),
    OnKeys("refcount", 3, kFlagReadonly, kAclKeyspace, RunObjectRefcount, kSubcommandKeyRo),
};
constexpr auto kObjectSubcommands = SubcommandsOf("object", kObjectRows);

constexpr uint32_t kDangerous = kAclKeyspace | kAclDangerous;

constexpr CommandSpec kGenericCommands[] = {
    OnKeys("del", -2, kFlagWrite, kAclKeyspace, RunDel, kKeysRmDelete),
    OnKeys("unlink", -2, kFlagWrite | kFlagFast, kAclKeyspace, RunUnlink, kKeysRmDelete),
    OnKeys("exists", -2, kFlagReadonly | kFlagFast, kAclKeyspace, RunExists, kKeysRo),
    OnKeys("touch", -2, kFlagReadonly | kFlagFast, kAclKeyspace, RunTouch, kKeysRo),
    OnKeys("type", 2, kFlagReadonly | kFlagFast, kAclKeyspace, RunType, kKeyRo),
    OnKeys("rename", 3, kFlagWrite, kAclKeyspace, RunRename, kRenameKeys),
    OnKeys("renamenx", 3, kFlagWrite | kFlagFast, kAclKeyspace, RunRenamenx, kRenamenxKeys),
    OnKeys("copy", -3, kFlagWrite | kFlagDenyOom, kAclKeyspace, RunCopy, kCopyKeys),
    OnKeys("move", 3, kFlagWrite | kFlagFast, kAclKeyspace, RunMove, kKeyRwAccessUpdate),
    OnAllShards("keys", 2, kFlagReadonly, kDangerous, RunKeys, MergeKeys, RouteKeys),
    OnAllShards("scan", -2, kFlagReadonly, kAclKeyspace, RunScan, MergeScan),
    OnAllShards("randomkey", 1, kFlagReadonly, kAclKeyspace, RunRandomkey, MergeRandomkey),
    OnAllShards("dbsize", 1, kFlagReadonly | kFlagFast, kAclKeyspace, RunDbsize, MergeDbsize),
    OnAllShards("flushdb", -1, kFlagWrite, kDangerous, RunFlushdb, MergeFlush),
    OnAllShards("flushall", -1, kFlagWrite, kDangerous, RunFlushall, MergeFlush),
    OnAllShards("swapdb", 3, kFlagWrite | kFlagFast, kDangerous, RunSwapdb, MergeAllSucceeded),
    OnKeys("sort", -2, kFlagWrite | kFlagDenyOom | kFlagMovableKeys, kAclSort, RunSort, kSortKeys),
    OnKeys("sort_ro", -2, kFlagReadonly | kFlagMovableKeys, kAclSort, RunSort, std::span(kSortKeys).first(2)),
    Container("object", kObjectSubcommands),
};

}  // namespace

std::span<const CommandSpec> GenericCommands() { return kGenericCommands; }

}  // namespace skein::node

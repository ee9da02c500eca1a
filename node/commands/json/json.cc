// The rows of the JSON commands.
#include "node/commands/json/json.h"

#include "node/api/module_acl.h"
#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/rows.h"

namespace skein::node {
namespace {

constexpr uint32_t kAclJson = ModuleAcl(storage::ModuleId::kJson);
constexpr uint32_t kJsonGrows = kFlagWrite | kFlagDenyOom;

// Filters and replies reveal the content, so every command needs read access to its keys.
constexpr KeySpec kJsonMgetKeys[] = {{.flags = KeySpec::kRo | KeySpec::kAccess, .last_key = -2}};
constexpr KeySpec kJsonMsetKeys[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kUpdate, .last_key = -1, .step = 3}};
constexpr KeySpec kJsonDebugKey[] = {{.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2}};

constexpr CommandSpec kJsonDebugRows[] = {
    OnSession("help", 2, kFlagLoading | kFlagStale, kAclJson, RunJsonDebugHelp),
    OnKeys("memory", -3, kFlagReadonly, kAclJson, RunJsonDebugMemory, kJsonDebugKey),
};
constexpr auto kJsonDebugSubcommands = SubcommandsOf("json.debug", kJsonDebugRows);

constexpr CommandSpec kJsonCommands[] = {
    OnKeys("json.arrappend", -4, kJsonGrows, kAclJson, RunJsonArrappend, kKeyRwAccessUpdate),
    OnKeys("json.arrindex", -4, kFlagReadonly, kAclJson, RunJsonArrindex, kKeyRoAccess),
    OnKeys("json.arrinsert", -5, kJsonGrows, kAclJson, RunJsonArrinsert, kKeyRwAccessUpdate),
    OnKeys("json.arrlen", -2, kFlagReadonly, kAclJson, RunJsonArrlen, kKeyRoAccess),
    OnKeys("json.arrpop", -2, kFlagWrite, kAclJson, RunJsonArrpop, kKeyRwAccessDelete),
    OnKeys("json.arrtrim", 5, kFlagWrite, kAclJson, RunJsonArrtrim, kKeyRwAccessDelete),
    OnKeys("json.clear", -2, kFlagWrite, kAclJson, RunJsonClear, kKeyRwAccessDelete),
    Container("json.debug", kJsonDebugSubcommands),
    OnKeys("json.del", -2, kFlagWrite, kAclJson, RunJsonDel, kKeyRwAccessDelete),
    OnKeys("json.forget", -2, kFlagWrite, kAclJson, RunJsonDel, kKeyRwAccessDelete),
    OnKeys("json.get", -2, kFlagReadonly, kAclJson, RunJsonGet, kKeyRoAccess),
    OnKeys("json.merge", -4, kJsonGrows, kAclJson, RunJsonMerge, kKeyRwAccessUpdate),
    OnKeys("json.mget", -3, kFlagReadonly, kAclJson, RunJsonMget, kJsonMgetKeys),
    OnKeys("json.mset", -4, kJsonGrows, kAclJson, RunJsonMset, kJsonMsetKeys),
    OnKeys("json.numincrby", 4, kFlagWrite, kAclJson, RunJsonNumincrby, kKeyRwAccessUpdate),
    OnKeys("json.nummultby", 4, kFlagWrite, kAclJson, RunJsonNummultby, kKeyRwAccessUpdate),
    OnKeys("json.numpowby", 4, kFlagWrite, kAclJson, RunJsonNumpowby, kKeyRwAccessUpdate),
    OnKeys("json.objkeys", -2, kFlagReadonly, kAclJson, RunJsonObjkeys, kKeyRoAccess),
    OnKeys("json.objlen", -2, kFlagReadonly, kAclJson, RunJsonObjlen, kKeyRoAccess),
    OnKeys("json.resp", -2, kFlagReadonly, kAclJson, RunJsonResp, kKeyRoAccess),
    OnKeys("json.set", -4, kJsonGrows, kAclJson, RunJsonSet, kKeyRwAccessUpdate),
    OnKeys("json.strappend", -3, kJsonGrows, kAclJson, RunJsonStrappend, kKeyRwAccessUpdate),
    OnKeys("json.strlen", -2, kFlagReadonly, kAclJson, RunJsonStrlen, kKeyRoAccess),
    OnKeys("json.toggle", 3, kFlagWrite, kAclJson, RunJsonToggle, kKeyRwAccessUpdate),
    OnKeys("json.type", -2, kFlagReadonly, kAclJson, RunJsonType, kKeyRoAccess),
};

}  // namespace

std::span<const CommandSpec> JsonCommands() { return kJsonCommands; }

}  // namespace skein::node

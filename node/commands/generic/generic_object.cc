// OBJECT: what is known about a key beside its value.
#include <cstdint>

#include "node/commands/generic/generic.h"
#include "node/commands/help.h"
#include "node/commands/lookup.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

using storage::Entry;

// The entry that OBJECT looks at, without being seen to; if there is none, the reply is null.
const Entry* Examine(Call& call) {
  const Entry* entry = FindToInspect(call, call.key(2));
  if (entry == nullptr) call.reply->Null();
  return entry;
}

}  // namespace

bool UsesLfu(const Config& config) { return config.access_rule().counts; }

void RunObjectEncoding(Call& call) {
  if (const Entry* entry = Examine(call)) call.reply->Bulk(storage::EncodingName(entry->encoding()));
}

// Values are never shared between keys.
void RunObjectRefcount(Call& call) {
  if (Examine(call) != nullptr) call.reply->Integer(1);
}

void RunObjectIdletime(Call& call) {
  const Entry* entry = Examine(call);
  if (entry == nullptr) return;
  if (UsesLfu(*call.config)) {
    return call.reply->Error(
        "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between "
        "policies at runtime LRU and LFU data will take some time to adjust.");
  }
  call.reply->Integer(storage::IdleSecondsOf(entry->access(), call.shard->now()));
}

void RunObjectFreq(Call& call) {
  const Entry* entry = Examine(call);
  if (entry == nullptr) return;
  if (!UsesLfu(*call.config)) {
    return call.reply->Error(
        "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching "
        "between policies at runtime LRU and LFU data will take some time to adjust.");
  }
  call.reply->Integer(storage::FrequencyOf(entry->access(), call.shard->now(), call.config->access_rule()));
}

void RunObjectHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "ENCODING <key>", "    Name the storage format of a value, in Redis terms.",
      "FREQ <key>",     "    Show the usage counter that LFU eviction keeps for a key.",
      "IDLETIME <key>", "    Show for how many seconds a key has gone unused.",
      "REFCOUNT <key>", "    Reply with 1 for any existing key.",
  };
  ReplyHelp(call, "OBJECT", kLines);
}

}  // namespace skein::node

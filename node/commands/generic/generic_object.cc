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
      "ENCODING <key>",
      "    Return the kind of internal representation used in order to store the value",
      "    associated with a <key>.",
      "FREQ <key>",
      "    Return the access frequency index of the <key>. The returned integer is",
      "    proportional to the logarithm of the recent access frequency of the key.",
      "IDLETIME <key>",
      "    Return the idle time of the <key>, that is the approximated number of",
      "    seconds elapsed since the last access to the key.",
      "REFCOUNT <key>",
      "    Return the number of references of the value associated with the specified",
      "    <key>.",
  };
  ReplyHelp(call, "OBJECT", kLines);
}

}  // namespace skein::node

// The commands on members that chance chooses.
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "node/api/allocation_check.h"
#include "node/commands/draw.h"
#include "node/commands/parse.h"
#include "node/commands/set/set.h"
#include "node/commands/set/set_lookup.h"
#include "storage/shard/set_effects.h"

namespace skein::node {
namespace {

using storage::IntText;
using storage::Key;
using storage::Set;

// Takes members out of the set and replies with them.
void Pop(Call& call, const Key& key, const std::vector<std::string>& members) {
  const std::vector<std::string_view> words(members.begin(), members.end());
  storage::SetRemove(call.shard->context(), call.caller.db, key, words, "spop");
}

void PopSeveral(Call& call) {
  int64_t count;
  if (!ParseInt64(call.argv[2], &count) || count < 0) {
    return call.reply->Error("ERR value is out of range, must be positive");
  }
  const Key key = call.key(1);
  bool refused;
  const std::optional<Set> set = AsSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!set || count == 0) return call.reply->Set(0);
  if (!CheckDrawMemory(call, set->size(), count)) return;
  const bool all = static_cast<uint64_t>(count) >= set->size();
  const std::vector<uint64_t> places = DrawDifferent(set->size(), all ? 0 : count);
  const auto for_each_chosen = [&](const auto& visit) {
    if (all) set->ForEach(visit);
    IntText scratch;
    for (const uint64_t place : places) visit(set->At(place, &scratch));
  };
  if (storage::MayRefuseMemory()) {
    size_t bytes = 0;
    for_each_chosen([&](std::string_view member) { bytes += MemoryToWrite(member.size(), 1); });
    if (!CheckAddressSpace(call, bytes)) return;
  }
  std::vector<std::string> members;
  for_each_chosen([&](std::string_view member) { members.emplace_back(member); });
  Pop(call, key, members);
  call.reply->Set(members.size());
  for (const std::string& member : members) call.reply->Bulk(member);
}

}  // namespace

void RunSpop(Call& call) {
  if (call.argv.size() > 3) return call.reply->SyntaxError();
  if (call.argv.size() == 3) return PopSeveral(call);
  const Key key = call.key(1);
  bool refused;
  const std::optional<Set> set = AsSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!set) return call.reply->Null();
  IntText scratch;
  const std::string_view chosen = set->At(RandomBelow(set->size()), &scratch);
  if (!CheckAddressSpace(call, MemoryToWrite(chosen.size(), 1))) return;
  const std::vector<std::string> member(&chosen, &chosen + 1);
  Pop(call, key, member);
  call.reply->Bulk(member[0]);
}

void RunSrandmember(Call& call) {
  if (call.argv.size() > 3) return call.reply->SyntaxError();
  const bool counted = call.argv.size() == 3;
  int64_t count = 1;
  if (counted && !ParseInt64(call.argv[2], &count)) return call.reply->NotAnInteger();
  if (count == std::numeric_limits<int64_t>::min()) {
    return call.reply->Error(
        "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807");
  }
  if (count < -kMostDrawn) return call.reply->Error("ERR value is out of range");
  bool refused;
  const std::optional<Set> set = AsSet(call, FindToRead(call, call.key(1)), &refused);
  if (refused) return;
  IntText scratch;
  if (!counted) {
    if (!set) return call.reply->Null();
    return call.reply->Bulk(set->At(RandomBelow(set->size()), &scratch));
  }
  if (set && !CheckDrawMemory(call, set->size(), count)) return;
  const Draw places(set ? set->size() : 0, count);
  call.reply->Array(places.size());
  places.ForEach(*call.reply, [&](uint64_t place) { call.reply->Bulk(set->At(place, &scratch)); });
}

}  // namespace skein::node

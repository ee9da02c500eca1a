// Intersections, unions and differences.
#include <cstdint>
#include <string_view>
#include <vector>

#include "node/commands/parse.h"
#include "node/commands/set/set.h"
#include "node/commands/set/set_lookup.h"
#include "node/commands/working_memory.h"
#include "storage/algebra/set_combination.h"
#include "storage/shard/formulas.h"

namespace skein::node {
namespace {

using storage::SetOperation;

using Sets = std::vector<const storage::Entry*>;  // null: no such key

// The sets of the keys. False: one holds something else, and the error has been written.
bool FindSets(Call& call, Args keys, Sets* sets) {
  for (const std::string_view key : keys) {
    bool refused;
    AsSet(call, sets->emplace_back(FindToRead(call, storage::Key(key))), &refused);
    if (refused) return false;
  }
  return true;
}

void Reply(Call& call, SetOperation operation) {
  Sets sets;
  if (!FindSets(call, call.argv.subspan(1), &sets)) return;
  if (!CheckCombinationMemory(call, operation, sets, /*stores=*/false)) return;
  const storage::SetCombination result(operation, sets);
  call.reply->Set(result.members().size());
  for (const std::string_view member : result.members()) call.reply->Bulk(member);
}

void Store(Call& call, SetOperation operation) {
  const Args keys = call.argv.subspan(2);
  Sets sets;
  if (!FindSets(call, keys, &sets)) return;
  if (!CheckCombinationMemory(call, operation, sets, /*stores=*/true)) return;
  const uint64_t size =
      storage::StoreSetCombination(*call.shard, {call.caller.db, call.key(1)}, operation, {keys, sets});
  call.reply->Integer(static_cast<int64_t>(size));
}

void ReplyCardinality(Call& call, SetOperation operation) {
  int64_t count;
  if (!ParseInt64(call.argv[1], &count) || count < 1) {
    return call.reply->Error("ERR numkeys should be greater than 0");
  }
  if (static_cast<uint64_t>(count) > call.argv.size() - 2) {
    return call.reply->Error("ERR Number of keys can't be greater than number of args");
  }
  const Args options = call.argv.subspan(2 + static_cast<size_t>(count));
  int64_t limit = 0;
  const bool unites = operation == SetOperation::kUnion;
  bool approximate = false;
  for (size_t i = 0; i < options.size(); ++i) {
    if (unites && IsWord(options[i], "approx")) {
      approximate = true;
      continue;
    }
    if (!IsWord(options[i], "limit") || i + 1 == options.size()) return call.reply->SyntaxError();
    if (!ParseInt64(options[++i], &limit) || limit < 0) return call.reply->Error("ERR LIMIT can't be negative");
  }
  Sets sets;
  if (!FindSets(call, call.argv.subspan(2, static_cast<size_t>(count)), &sets)) return;
  if (unites && !approximate && !CheckCombinationMemory(call, operation, sets, /*stores=*/false)) return;
  const uint64_t most = limit == 0 ? UINT64_MAX : static_cast<uint64_t>(limit);
  call.reply->Integer(static_cast<int64_t>(approximate ? storage::EstimateSetUnion(sets, most)
                                                       : storage::CountSetCombination(operation, sets, most)));
}

}  // namespace

void RunSinter(Call& call) { Reply(call, SetOperation::kIntersection); }
void RunSunion(Call& call) { Reply(call, SetOperation::kUnion); }
void RunSdiff(Call& call) { Reply(call, SetOperation::kDifference); }
void RunSinterstore(Call& call) { Store(call, SetOperation::kIntersection); }
void RunSunionstore(Call& call) { Store(call, SetOperation::kUnion); }
void RunSdiffstore(Call& call) { Store(call, SetOperation::kDifference); }
void RunSintercard(Call& call) { ReplyCardinality(call, SetOperation::kIntersection); }
void RunSunioncard(Call& call) { ReplyCardinality(call, SetOperation::kUnion); }
void RunSdiffcard(Call& call) { ReplyCardinality(call, SetOperation::kDifference); }

}  // namespace skein::node

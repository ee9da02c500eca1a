// Unions, intersections and differences of sorted sets.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/commands/parse.h"
#include "node/commands/sorted_set/sorted_set.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "node/commands/working_memory.h"
#include "storage/algebra/sorted_set_combination.h"
#include "storage/shard/formulas.h"

namespace skein::node {
namespace {

using storage::SetOperation;

// The arguments of one of these commands.
class CombinationQuery {
 public:
  // `counted`: where the number of keys stands. `stores`, `counts`: the reply is no list of members. False: the error
  // has been written.
  bool Read(Call& call, SetOperation operation, size_t counted, bool stores, bool counts) {
    int64_t keys;
    if (!ParseInt64(call.argv[counted], &keys)) {
      call.reply->NotAnInteger();
      return false;
    }
    if (keys < 1) {
      call.reply->Error(std::string("ERR at least 1 input key is needed for '").append(call.spec->name) + "' command");
      return false;
    }
    const Args rest = call.argv.subspan(counted + 1);
    if (static_cast<uint64_t>(keys) > rest.size()) {
      call.reply->SyntaxError();
      return false;
    }
    const auto count = static_cast<size_t>(keys);
    keys_ = rest.first(count);
    if (!FindSources(call)) return false;
    const bool weighs = operation != SetOperation::kDifference && !counts;
    const Args words = rest.subspan(count);
    for (size_t i = 0; i < words.size(); ++i) {
      const std::string_view word = words[i];
      const size_t left = words.size() - i - 1;
      if (weighs && left >= count && IsWord(word, "weights")) {
        scoring_.weights.resize(count);
        for (double& weight : scoring_.weights) {
          if (ParseDouble(words[++i], &weight)) continue;
          call.reply->Error("ERR weight value is not a float");
          return false;
        }
      } else if (weighs && left >= 1 && IsWord(word, "aggregate") && ReadAggregate(words[i + 1])) {
        ++i;
      } else if (!stores && !counts && IsWord(word, "withscores")) {
        with_scores_ = true;
      } else if (counts && left >= 1 && IsWord(word, "limit")) {
        int64_t limit;
        if (!ParseInt64(words[++i], &limit) || limit < 0) {
          call.reply->Error("ERR LIMIT can't be negative");
          return false;
        }
        limit_ = static_cast<uint64_t>(limit);
      } else {
        call.reply->SyntaxError();
        return false;
      }
    }
    return true;
  }

  storage::Operands operands() const { return {keys_, sources_}; }
  const storage::Scoring& scoring() const { return scoring_; }
  bool with_scores() const { return with_scores_; }
  uint64_t limit() const { return limit_; }

 private:
  bool FindSources(Call& call) {
    for (const std::string_view key : keys_) {
      const storage::Entry* const entry = sources_.emplace_back(FindToRead(call, storage::Key(key)));
      if (entry == nullptr) continue;
      if (entry->type() != storage::ValueType::kSortedSet && entry->type() != storage::ValueType::kSet) {
        call.reply->WrongType();
        return false;
      }
    }
    return true;
  }
  bool ReadAggregate(std::string_view word) {
    const auto& names = storage::kAggregateNames;
    const auto* const found = std::ranges::find_if(names, [word](std::string_view name) { return IsWord(word, name); });
    if (found == std::end(names)) return false;
    scoring_.aggregate = static_cast<storage::Aggregate>(found - std::begin(names));
    return true;
  }

  Args keys_;
  std::vector<const storage::Entry*> sources_;
  storage::Scoring scoring_;
  bool with_scores_ = false;
  uint64_t limit_ = 0;
};

void ReplyCombination(Call& call, SetOperation operation) {
  CombinationQuery query;
  if (!query.Read(call, operation, /*counted=*/1, /*stores=*/false, /*counts=*/false)) return;
  if (!CheckCombinationMemory(call, operation, query.operands().values, /*stores=*/false)) return;
  const storage::SortedSetCombination result(operation, query.operands().values, query.scoring());
  MembersHead(call, result.members().size(), query.with_scores());
  for (const storage::ScoredMember& member : result.members()) ReplyMember(call, member, query.with_scores());
}

void StoreCombination(Call& call, SetOperation operation) {
  CombinationQuery query;
  if (!query.Read(call, operation, /*counted=*/2, /*stores=*/true, /*counts=*/false)) return;
  if (!CheckCombinationMemory(call, operation, query.operands().values, /*stores=*/true)) return;
  const uint64_t size = storage::StoreSortedSetCombination(*call.shard, {call.caller.db, call.key(1)}, operation,
                                                           query.operands(), query.scoring());
  call.reply->Integer(static_cast<int64_t>(size));
}

}  // namespace

void RunZunion(Call& call) { ReplyCombination(call, SetOperation::kUnion); }
void RunZinter(Call& call) { ReplyCombination(call, SetOperation::kIntersection); }
void RunZdiff(Call& call) { ReplyCombination(call, SetOperation::kDifference); }
void RunZunionstore(Call& call) { StoreCombination(call, SetOperation::kUnion); }
void RunZinterstore(Call& call) { StoreCombination(call, SetOperation::kIntersection); }
void RunZdiffstore(Call& call) { StoreCombination(call, SetOperation::kDifference); }

void RunZintercard(Call& call) {
  CombinationQuery query;
  if (!query.Read(call, SetOperation::kIntersection, /*counted=*/1, /*stores=*/false, /*counts=*/true)) return;
  call.reply->Integer(static_cast<int64_t>(storage::CountCommonScoredMembers(query.operands().values, query.limit())));
}

}  // namespace skein::node

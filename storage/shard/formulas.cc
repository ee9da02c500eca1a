#include "storage/shard/formulas.h"

#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "storage/algebra/hll_format.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/set.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/restore_effects.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

using FormulaWords = absl::InlinedVector<std::string_view, 16>;

void StoreNothing(Shard& shard, const Destination& to) { shard.Delete(to.db, to.key, "del", /*lazy=*/true); }

Decimal DecimalOfCount(uint64_t count) { return Decimal(static_cast<int64_t>(count)); }

}  // namespace

uint64_t StoreSetCombination(Shard& shard, const Destination& to, SetOperation operation, const Operands& operands) {
  constexpr Verb kVerbs[] = {Verb::kSetUnion, Verb::kSetIntersection, Verb::kSetDifference};
  const SetCombination result(operation, operands.values);
  const Formula formula{kVerbs[static_cast<size_t>(operation)], operands.keys, operands.keys};
  if (result.members().empty()) {
    StoreNothing(shard, to);
  } else {
    Entry* const set = SetOps::Of(to.key.bytes, result.members(), shard.context().limits().set);
    StoreResult(shard.context(), to.db, to.key, set, RowOf(formula.verb).event, &formula);
  }
  return result.members().size();
}

uint64_t StoreSortedSetCombination(Shard& shard, const Destination& to, SetOperation operation,
                                   const Operands& operands, const Scoring& scoring) {
  constexpr Verb kVerbs[] = {Verb::kSortedSetUnion, Verb::kSortedSetIntersection, Verb::kSortedSetDifference};
  const Decimal count = DecimalOfCount(operands.keys.size());
  std::vector<Decimal> weights;
  weights.reserve(scoring.weights.size());
  FormulaWords words{count.text()};
  words.insert(words.end(), operands.keys.begin(), operands.keys.end());
  if (!scoring.weights.empty()) words.push_back("WEIGHTS");
  for (const double weight : scoring.weights) words.push_back(weights.emplace_back(Decimal::OfScore(weight)).text());
  if (scoring.aggregate != Aggregate::kSum) {
    words.insert(words.end(), {"AGGREGATE", kAggregateNames[static_cast<size_t>(scoring.aggregate)]});
  }
  const Formula formula{kVerbs[static_cast<size_t>(operation)], words, operands.keys};
  const SortedSetCombination result(operation, operands.values, scoring);
  StoreSortedSet(shard, to, result.members(), RowOf(formula.verb).event, &formula);
  return result.members().size();
}

uint64_t StoreSortedSetRange(Shard& shard, const Destination& to, std::string_view source_key, const Entry* source,
                             RankRange ranks) {
  std::vector<ScoredMember> members;
  KeptTexts texts;
  const auto keep = [&](const ScoredMember& member) { members.push_back({texts.Keep(member.member), member.score}); };
  if (source != nullptr) SortedSet(*source).ForEach(ranks, /*backwards=*/false, keep);
  const Decimal first = DecimalOfCount(ranks.begin), last = DecimalOfCount(ranks.end - 1);
  const std::string_view words[] = {source_key, first.text(), last.text()};
  const Formula formula{Verb::kSortedSetRange, words, {words, 1}};
  StoreSortedSet(shard, to, members, RowOf(formula.verb).event, &formula);
  return members.size();
}

void StoreSortedSet(Shard& shard, const Destination& to, std::span<const ScoredMember> members, std::string_view event,
                    const Formula* formula) {
  if (members.empty()) return StoreNothing(shard, to);
  StoreResult(shard.context(), to.db, to.key,
              SortedSetOps::Of(to.key.bytes, members, shard.context().limits().sorted_set), event, formula);
}

void StoreBitOperation(Shard& shard, const Destination& to, const BitOperation& operation, const Operands& operands) {
  const size_t size = BitopSize(operands.values);
  if (size == 0) return StoreNothing(shard, to);
  FormulaWords words{operation.name};
  words.insert(words.end(), operands.keys.begin(), operands.keys.end());
  const auto compute = [&](char* result) { operation.Compute(operands.values, result, size); };
  SetComputedString(shard.context(), to.db, to.key, size, compute, {Verb::kBitOperation, words, operands.keys});
}

// The bytes of a sparse result depend on hll-sparse-max-bytes, which a replica need not share.
void StoreHllUnion(Shard& shard, const Destination& to, std::span<const std::string_view> sources,
                   std::string_view value) {
  const Formula formula{Verb::kHllUnion, sources, sources};
  SetStringKeepExpiry(shard.context(), to.db, to.key, value, RowOf(formula.verb).event,
                      hll::IsDense(value) ? &formula : nullptr);
}

void StoreSortedList(Shard& shard, const Destination& to, std::span<const std::string_view> elements,
                     const SortedRange* range) {
  if (elements.empty()) return StoreNothing(shard, to);
  Entry* const list = ListOps::Push(ListOps::New(to.key.bytes, kNoExpiry, 0, elements), ListEnd::kRight, elements,
                                    shard.context().limits().list);
  const std::string_view event = RowOf(Verb::kSort).event;
  if (range == nullptr) return StoreResult(shard.context(), to.db, to.key, list, event, nullptr);
  const Decimal first = DecimalOfCount(range->first), count = DecimalOfCount(elements.size());
  const std::string_view words[] = {
      range->source_key, "LIMIT", first.text(), count.text(), range->order.descending ? "DESC" : "ASC", "ALPHA"};
  const Formula formula{Verb::kSort, std::span(words).first(range->order.alphabetic ? 6 : 5), {words, 1}};
  StoreResult(shard.context(), to.db, to.key, list, event, &formula);
}

}  // namespace skein::storage

#include "storage/shard/formula_effects.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "storage/algebra/hll_dense.h"
#include "storage/algebra/hll_sparse.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/formulas.h"

namespace skein::storage {
namespace {

using Arguments = std::span<const std::string_view>;

// Replay never expires a key. Null also stands for a value of the wrong type, which no primary logs.
const Entry* FindOperand(Shard& shard, uint32_t db, std::string_view key, std::initializer_list<ValueType> types) {
  const Entry* const entry = shard.keyspace().db(db).Find(Key(key));
  return entry != nullptr && std::ranges::count(types, entry->type()) != 0 ? entry : nullptr;
}

std::vector<const Entry*> FindOperands(Shard& shard, uint32_t db, Arguments keys,
                                       std::initializer_list<ValueType> types) {
  std::vector<const Entry*> values;
  values.reserve(keys.size());
  for (const std::string_view key : keys) values.push_back(FindOperand(shard, db, key, types));
  return values;
}

std::optional<uint64_t> ParsePosition(std::string_view text) {
  int64_t number;
  if (!ParseCanonicalInteger(text, &number) || number < 0) return std::nullopt;
  return static_cast<uint64_t>(number);
}

bool ParseWeight(std::string_view text, double* weight) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *weight);
  return error == std::errc() && end == text.data() + text.size() && !std::isnan(*weight);
}

// "count key ... [WEIGHTS weight ...] [AGGREGATE name]". Returns the keys, or none if the words are malformed.
Arguments ParseCombination(Arguments words, Scoring* scoring) {
  const uint64_t count = ParsePosition(words[0]).value_or(0);
  if (count >= words.size()) return {};
  const Arguments keys = words.subspan(1, count);
  words = words.subspan(1 + count);
  if (words.size() > count && words[0] == "WEIGHTS") {
    for (const std::string_view word : words.subspan(1, count)) {
      if (!ParseWeight(word, &scoring->weights.emplace_back())) return {};
    }
    words = words.subspan(1 + count);
  }
  if (words.empty()) return keys;
  const auto* const name = std::ranges::find(kAggregateNames, words.back());
  if (words.size() != 2 || words[0] != "AGGREGATE" || name == std::end(kAggregateNames)) return {};
  scoring->aggregate = static_cast<Aggregate>(name - std::begin(kAggregateNames));
  return keys;
}

const BitOperation* FindBitOperation(std::string_view name) {
  const auto found = std::ranges::find(BitOperations(), name, &BitOperation::name);
  return found == BitOperations().end() ? nullptr : &*found;
}

// Raises the registers to those of a HyperLogLog. False if the string is none.
bool MergeHll(std::string_view value, hll::Registers* registers) {
  if (!hll::HasValidHeader(value)) return false;
  if (!hll::IsDense(value)) return hll::MergeSparse(hll::BodyOf(value), registers);
  hll::MergeDense(hll::BodyOf(value), registers, SupportedSimd());
  return true;
}

}  // namespace

void ApplySetCombination(Shard& shard, const AppliedEffect& e, SetOperation operation) {
  const std::vector<const Entry*> sets = FindOperands(shard, e.db, e.words, {ValueType::kSet});
  StoreSetCombination(shard, {e.db, e.key}, operation, {e.words, sets});
}

const char* CheckSortedSetCombination(Arguments words, uint32_t /*databases*/) {
  Scoring scoring;
  return ParseCombination(words, &scoring).empty() ? "malformed combination of sorted sets" : nullptr;
}

void ApplySortedSetCombination(Shard& shard, const AppliedEffect& e, SetOperation operation) {
  Scoring scoring;
  const Arguments keys = ParseCombination(e.words, &scoring);
  const std::vector<const Entry*> sources = FindOperands(shard, e.db, keys, {ValueType::kSet, ValueType::kSortedSet});
  StoreSortedSetCombination(shard, {e.db, e.key}, operation, {keys, sources}, scoring);
}

const char* CheckSortedSetRange(Arguments words, uint32_t /*databases*/) {
  const std::optional<uint64_t> first = ParsePosition(words[1]), last = ParsePosition(words[2]);
  return first && last && *first <= *last ? nullptr : "malformed rank";
}

void ApplySortedSetRange(Shard& shard, const AppliedEffect& e) {
  const Entry* const source = FindOperand(shard, e.db, e.words[0], {ValueType::kSortedSet});
  const uint64_t size = source == nullptr ? 0 : SortedSet(*source).size();
  const RankRange ranks{std::min(ParsePosition(e.words[1]).value_or(0), size),
                        std::min(ParsePosition(e.words[2]).value_or(0) + 1, size)};
  StoreSortedSetRange(shard, {e.db, e.key}, e.words[0], ranks.size() == 0 ? nullptr : source, ranks);
}

const char* CheckBitOperation(Arguments words, uint32_t /*databases*/) {
  const BitOperation* const operation = FindBitOperation(words[0]);
  return operation != nullptr && operation->Takes(words.size() - 1) ? nullptr : "malformed BITSTORE";
}

void ApplyBitOperation(Shard& shard, const AppliedEffect& e) {
  const Arguments keys = e.words.subspan(1);
  const std::vector<const Entry*> strings = FindOperands(shard, e.db, keys, {ValueType::kString});
  StoreBitOperation(shard, {e.db, e.key}, *FindBitOperation(e.words[0]), {keys, strings});
}

void ApplyHllUnion(Shard& shard, const AppliedEffect& e) {
  hll::Registers registers{};
  IntText own_scratch;
  const Entry* const own = FindOperand(shard, e.db, e.key.bytes, {ValueType::kString});
  const std::string_view old_value = own == nullptr ? hll::EmptyValue() : own->string(&own_scratch);
  if (!MergeHll(old_value, &registers)) return;
  for (const Entry* const source : FindOperands(shard, e.db, e.words, {ValueType::kString})) {
    IntText scratch;
    if (source != nullptr && !MergeHll(source->string(&scratch), &registers)) return;
  }
  std::string value = hll::EncodeDense(old_value, registers, SupportedSimd());
  hll::InvalidateCache(&value);
  StoreHllUnion(shard, {e.db, e.key}, e.words, value);
}

const char* CheckSort(Arguments words, uint32_t /*databases*/) {
  const bool valid = words[1] == "LIMIT" && ParsePosition(words[2]) && ParsePosition(words[3]) &&
                     (words[4] == "ASC" || words[4] == "DESC") && (words.size() == 5 || words[5] == "ALPHA");
  return valid ? nullptr : "malformed SORTSTORE";
}

void ApplySort(Shard& shard, const AppliedEffect& e) {
  const Entry* const source =
      FindOperand(shard, e.db, e.words[0], {ValueType::kList, ValueType::kSet, ValueType::kSortedSet});
  const uint64_t size = source == nullptr ? 0 : CountSortItems(*source);
  const SortedRange range{e.words[0],
                          {.alphabetic = e.words.size() == 6, .descending = e.words[4] == "DESC"},
                          std::min(ParsePosition(e.words[2]).value_or(0), size)};
  const uint64_t end = std::min(range.first + ParsePosition(e.words[3]).value_or(0), size);
  KeptTexts texts;
  std::vector<SortItem> items = ReadSortItems(source, 0, size, &texts);
  if (!std::ranges::all_of(items, [&](SortItem& item) { return item.SetWeight(item.element, range.order); })) return;
  SortItems(range.order, range.first, end, &items);
  std::vector<std::string_view> elements;
  elements.reserve(end - range.first);
  for (size_t i = range.first; i < end; ++i) elements.push_back(items[i].element);
  StoreSortedList(shard, {e.db, e.key}, elements, &range);
}

}  // namespace skein::storage

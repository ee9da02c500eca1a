// Checks and applies the formulas of a record (formulas.h). These are parts of the rows in effect_rows.cc.
#ifndef SKEIN_STORAGE_SHARD_FORMULA_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_FORMULA_EFFECTS_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/algebra/set_combination.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {

void ApplySetCombination(Shard& shard, const AppliedEffect& e, SetOperation operation);

const char* CheckSortedSetCombination(std::span<const std::string_view> words, uint32_t databases);
void ApplySortedSetCombination(Shard& shard, const AppliedEffect& e, SetOperation operation);

const char* CheckSortedSetRange(std::span<const std::string_view> words, uint32_t databases);
void ApplySortedSetRange(Shard& shard, const AppliedEffect& e);

const char* CheckBitOperation(std::span<const std::string_view> words, uint32_t databases);
void ApplyBitOperation(Shard& shard, const AppliedEffect& e);

void ApplyHllUnion(Shard& shard, const AppliedEffect& e);

const char* CheckSort(std::span<const std::string_view> words, uint32_t databases);
void ApplySort(Shard& shard, const AppliedEffect& e);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_FORMULA_EFFECTS_H_

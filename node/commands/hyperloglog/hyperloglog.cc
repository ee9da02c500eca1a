// PFADD, PFCOUNT and PFMERGE, and the rows of the family. A command that finds a corrupt value changes nothing.
#include "node/commands/hyperloglog/hyperloglog.h"

#include <algorithm>
#include <cstring>
#include <span>

#include "absl/container/inlined_vector.h"
#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/lookup.h"
#include "node/commands/rows.h"
#include "node/commands/string_patch.h"
#include "node/config/config.h"
#include "storage/algebra/hll_dense.h"
#include "storage/algebra/hll_sparse.h"
#include "storage/log/effect.h"
#include "storage/shard/formulas.h"
#include "storage/shard/string_effects.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::Key;
using HllObservations = std::span<const hll::Observation>;

constexpr KeySpec kPfcountKeys[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess, .last_key = -1, .notes = "The estimate is cached in the value"}};
constexpr KeySpec kPfmergeKeys[] = {{.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kInsert},
                                    {.flags = KeySpec::kRo | KeySpec::kAccess, .index = 2, .last_key = -1}};
constexpr KeySpec kPfdebugKey[] = {{.flags = KeySpec::kRw | KeySpec::kAccess, .index = 2}};

constexpr CommandSpec kHyperLogLogCommands[] = {
    OnKeys("pfadd", -2, kFlagWrite | kFlagDenyOom | kFlagFast, kAclHyperLogLog, RunPfadd, kKeyRwInsert),
    OnKeys("pfcount", -2, kFlagReadonly, kAclHyperLogLog, RunPfcount, kPfcountKeys),
    OnKeys("pfmerge", -2, kFlagWrite | kFlagDenyOom, kAclHyperLogLog, RunPfmerge, kPfmergeKeys),
    OnKeys("pfdebug", 3, kFlagWrite | kFlagDenyOom | kFlagAdmin, kAclHyperLogLog, RunPfdebug, kPfdebugKey),
    OnSession("pfselftest", 1, kFlagAdmin, kAclHyperLogLog, RunPfselftest),
};

// Raises the registers of a stored dense value, and logs only the bytes that change. Returns whether any do.
bool RaiseStoredDense(Call& call, const Key& key, const Entry& entry, std::string_view value,
                      HllObservations observations) {
  StringPatch patch;
  absl::InlinedVector<hll::Observation, 8> raising;
  for (const hll::Observation& observation : observations) {
    const hll::DenseRegister where(observation.index);
    if (where.Load(reinterpret_cast<const uint8_t*>(&value[where.offset()])) >= observation.rank) continue;
    raising.push_back(observation);
    patch.Cover(where.offset(), where.bytes());
  }
  if (raising.empty()) return false;
  const bool cached = hll::CachedCardinality(value).has_value();
  if (cached) patch.Cover(hll::kStaleOffset, 1);
  patch.Load(&entry);
  if (cached) *patch.Modify(hll::kStaleOffset, 1) |= hll::kStaleBit;
  for (const hll::Observation& observation : raising) {
    const hll::DenseRegister where(observation.index);
    uint8_t* const at = patch.Modify(where.offset(), where.bytes());
    where.Store(at, std::max(where.Load(at), observation.rank));
  }
  patch.Commit(call, key, "pfadd");
  return true;
}

// Applies the observations to the editor's value, and converts it to the dense encoding when necessary: then the
// result is in `*dense`. Returns whether a register changed, or nullopt if the value is corrupt.
std::optional<bool> RaiseSparse(hll::SparseEditor& editor, HllObservations observations, std::string* dense) {
  using Outcome = hll::SparseEditor::Outcome;
  bool raised = false;
  for (; !observations.empty(); observations = observations.subspan(1)) {
    const Outcome outcome = editor.Raise(observations.front());
    if (outcome == Outcome::kCorrupt) return std::nullopt;
    if (outcome == Outcome::kNeedsDense) break;
    raised |= outcome == Outcome::kRaised;
  }
  if (observations.empty()) return raised;
  hll::Registers registers{};
  if (!hll::MergeSparse(hll::BodyOf(editor.value()), &registers)) return std::nullopt;
  for (const auto [index, rank] : observations) registers[index] = std::max(registers[index], rank);
  *dense = hll::EncodeDense(editor.value(), registers, HllSimd());
  hll::InvalidateCache(dense);
  return true;
}

// Turns a stored sparse value into another that is not shorter. The runs before the first change are not logged.
void PatchStoredSparse(Call& call, const Key& key, std::string_view before, std::string_view after) {
  const auto body = [](std::string_view value) { return value.begin() + hll::kHeaderSize; };
  const size_t begin = std::mismatch(body(before), before.end(), body(after)).first - before.begin();
  size_t end = after.size();
  while (before.size() == after.size() && end > begin + 1 && before[end - 1] == after[end - 1]) --end;
  // `before` is a view of the stored value, which the first effect may move.
  if (hll::CachedCardinality(before)) {
    storage::SetRange(call.shard->context(), call.caller.db, key, hll::kStaleOffset, after.substr(hll::kStaleOffset, 1),
                      storage::kSilentEvent);
  }
  storage::SetRange(call.shard->context(), call.caller.db, key, begin, after.substr(begin, end - begin), "pfadd");
}

// Merges the keys from argv[1] on. Returns whether any is dense; on nullopt it has written the error.
std::optional<bool> MergeHllKeys(Call& call, hll::Registers* registers) {
  bool any_dense = false;
  for (size_t i = 1; i < call.argv.size(); ++i) {
    const Entry* const entry = FindToRead(call, call.key(i));
    if (entry == nullptr) continue;
    storage::IntText scratch;
    const std::optional<std::string_view> value = AsHyperLogLog(call, *entry, &scratch);
    if (!value) return std::nullopt;
    if (hll::IsDense(*value)) {
      any_dense = true;
      hll::MergeDense(hll::BodyOf(*value), registers, HllSimd());
    } else if (!hll::MergeSparse(hll::BodyOf(*value), registers)) {
      ReplyCorruptHll(call);
      return std::nullopt;
    }
  }
  return any_dense;
}

// The nonzero registers, in ascending order.
std::vector<hll::Observation> NonzeroRegisters(const hll::Registers& registers) {
  std::vector<hll::Observation> observations;
  for (uint32_t first = 0; first < hll::kRegisterCount; first += 8) {
    uint64_t word;
    std::memcpy(&word, &registers[first], sizeof(word));
    for (uint32_t index = first; word != 0; ++index, word >>= 8) {
      if (registers[index] != 0) observations.push_back({index, registers[index]});
    }
  }
  return observations;
}

std::optional<hll::Histogram> HistogramOfHll(std::string_view value) {
  if (!hll::IsDense(value)) return hll::HistogramOfSparse(hll::BodyOf(value));
  hll::Registers registers{};
  hll::MergeDense(hll::BodyOf(value), &registers, HllSimd());
  return hll::HistogramOf(registers, HllSimd());
}

// PFCOUNT is admitted as a read, so it writes only when active expiration could: on a primary whose writes are neither
// paused nor blocked. A script may be read-only, and must not become unkillable by a write that it did not ask for.
bool MayCacheCardinality(const Call& call) {
  if (call.loop != nullptr && call.loop->pause().until_ms > call.loop->now_mono_ms()) return false;
  return call.shard->expiration().enabled() && !call.caller.scripted && call.shard->MayWrite().ok();
}

void ReplyUnionCardinality(Call& call) {
  hll::Registers registers{};
  if (!MergeHllKeys(call, &registers).has_value()) return;
  call.reply->Integer(static_cast<int64_t>(hll::Estimate(hll::HistogramOf(registers, HllSimd()))));
}

}  // namespace

std::span<const CommandSpec> HyperLogLogCommands() { return kHyperLogLogCommands; }

std::optional<std::string_view> AsHyperLogLog(Call& call, const Entry& entry, storage::IntText* scratch) {
  if (!CheckString(call, entry)) return std::nullopt;
  // A long string is copied only if it has the header of a sparse value.
  bool plausible = true;
  if (entry.in_pieces()) {
    entry.ForEachPart(0, hll::kHeaderSize, [&](std::string_view header) { plausible = hll::HasValidHeader(header); });
  }
  if (plausible) {
    const std::string_view value = entry.string(scratch);
    if (hll::HasValidHeader(value)) return value;
  }
  call.reply->Error("WRONGTYPE Key is not a valid HyperLogLog string value.");
  return std::nullopt;
}

std::optional<std::string> HllToDense(std::string_view sparse) {
  hll::Registers registers{};
  if (!hll::MergeSparse(hll::BodyOf(sparse), &registers)) return std::nullopt;
  return hll::EncodeDense(sparse, registers, HllSimd());
}

void ReplyCorruptHll(Call& call) { call.reply->Error("INVALIDOBJ Corrupted HLL object detected"); }

void RunPfadd(Call& call) {
  const Key key = call.key(1);
  const Entry* const entry = FindToWrite(call, key);
  storage::IntText scratch;
  const std::optional<std::string_view> value =
      entry == nullptr ? hll::EmptyValue() : AsHyperLogLog(call, *entry, &scratch);
  if (!value) return;
  absl::InlinedVector<hll::Observation, 16> observations;
  for (const std::string_view element : call.argv.subspan(2)) observations.push_back(hll::Observe(element));
  if (entry != nullptr && hll::IsDense(*value)) {
    return call.reply->Integer(RaiseStoredDense(call, key, *entry, *value, observations) ? 1 : 0);
  }

  hll::SparseEditor editor(*value, call.config->hll_sparse_max_bytes);
  std::string dense;
  const std::optional<bool> raised = RaiseSparse(editor, observations, &dense);
  if (!raised) return ReplyCorruptHll(call);
  if (!*raised && entry != nullptr) return call.reply->Integer(0);
  // A short value takes less room in the log than a second effect.
  constexpr size_t kShortValue = 128;
  if (dense.empty() && value->size() > kShortValue && editor.value().size() >= value->size()) {
    PatchStoredSparse(call, key, *value, editor.value());
  } else {
    storage::SetStringKeepExpiry(call.shard->context(), call.caller.db, key, dense.empty() ? editor.value() : dense,
                                 "pfadd");
  }
  call.reply->Integer(1);
}

void RunPfcount(Call& call) {
  if (call.argv.size() > 2) return ReplyUnionCardinality(call);
  const Key key = call.key(1);
  const Entry* const entry = FindToRead(call, key);
  if (entry == nullptr) return call.reply->Integer(0);
  storage::IntText scratch;
  const std::optional<std::string_view> value = AsHyperLogLog(call, *entry, &scratch);
  if (!value) return;
  if (const std::optional<uint64_t> cached = hll::CachedCardinality(*value)) {
    return call.reply->Integer(static_cast<int64_t>(*cached));
  }
  const std::optional<hll::Histogram> histogram = HistogramOfHll(*value);
  if (!histogram) return ReplyCorruptHll(call);
  const uint64_t cardinality = hll::Estimate(*histogram);
  if (MayCacheCardinality(call)) {
    storage::SetRange(call.shard->context(), call.caller.db, key, hll::kCacheOffset,
                      {reinterpret_cast<const char*>(&cardinality), sizeof(cardinality)}, storage::kSilentEvent);
  }
  call.reply->Integer(static_cast<int64_t>(cardinality));
}

void RunPfmerge(Call& call) {
  hll::Registers registers{};
  const std::optional<bool> any_dense = MergeHllKeys(call, &registers);
  if (!any_dense) return;
  const Key key = call.key(1);
  const Entry* const entry = call.shard->Find(call.caller.db, key, Touch::kNo);
  storage::IntText scratch;
  const std::string_view old_value = entry == nullptr ? hll::EmptyValue() : entry->string(&scratch);

  std::string value;
  if (*any_dense) {
    value = hll::EncodeDense(old_value, registers, HllSimd());
  } else {
    hll::SparseEditor editor(old_value, call.config->hll_sparse_max_bytes);
    if (!RaiseSparse(editor, NonzeroRegisters(registers), &value).has_value()) return ReplyCorruptHll(call);
    if (value.empty()) value = editor.value();
  }
  hll::InvalidateCache(&value);
  if (entry != nullptr && hll::IsDense(old_value) == hll::IsDense(value) &&
      hll::BodyOf(old_value) == hll::BodyOf(value)) {
    // No register has changed, but Redis still invalidates the cache and publishes the event.
    storage::SetRange(call.shard->context(), call.caller.db, key, hll::kStaleOffset, {&value[hll::kStaleOffset], 1},
                      "pfadd");
  } else {
    storage::StoreHllUnion(*call.shard, {call.caller.db, key}, call.argv.subspan(2), value);
  }
  call.reply->Ok();
}

}  // namespace skein::node

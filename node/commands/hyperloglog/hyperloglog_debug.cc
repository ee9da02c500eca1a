// PFDEBUG and PFSELFTEST.
#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdint>
#include <string>

#include "node/commands/hyperloglog/hyperloglog.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "storage/algebra/hll_dense.h"
#include "storage/algebra/hll_sparse.h"
#include "storage/log/effect.h"
#include "storage/shard/string_effects.h"

namespace skein::node {
namespace {

std::atomic<bool> hll_simd_enabled{true};

void SwitchHllSimd(Call& call) {
  const bool on = IsWord(call.argv[2], "on");
  if (!on && !IsWord(call.argv[2], "off")) return call.reply->Error("ERR Argument must be ON or OFF");
  hll_simd_enabled.store(on, std::memory_order_relaxed);
  call.reply->Status(HllSimd() == storage::Simd::kPortable ? "disabled" : "enabled");
}

void ReplyHllRegisters(Call& call, std::string_view dense) {
  hll::Registers registers{};
  hll::MergeDense(hll::BodyOf(dense), &registers, HllSimd());
  call.reply->Array(registers.size());
  for (const uint8_t rank : registers) call.reply->Integer(rank);
}

// Whether the dense encoding, with and without vector instructions, returns these registers unchanged.
bool SurvivesDenseEncoding(const hll::Registers& registers) {
  const std::string dense = hll::EncodeDense(hll::EmptyValue(), registers, storage::Simd::kPortable);
  hll::Registers decoded{};
  hll::MergeDense(hll::BodyOf(dense), &decoded, HllSimd());
  return decoded == registers && dense == hll::EncodeDense(hll::EmptyValue(), registers, HllSimd()) &&
         hll::HistogramOf(registers, storage::Simd::kPortable) == hll::HistogramOf(registers, HllSimd());
}

// Counts a million distinct elements. Returns a description of the first failure, or an empty string.
std::string FindHllFailure() {
  constexpr uint64_t kElements = 1'000'000, kSparseElements = 1000;
  const double tolerance = 6 * 1.04 / std::sqrt(hll::kRegisterCount);  // six standard errors
  hll::Registers registers{};
  hll::SparseEditor sparse(hll::EmptyValue(), SIZE_MAX);
  for (uint64_t count = 1, checkpoint = 1; count <= kElements; ++count) {
    const hll::Observation observation = hll::Observe({reinterpret_cast<const char*>(&count), sizeof(count)});
    registers[observation.index] = std::max(registers[observation.index], observation.rank);
    if (count <= kSparseElements) sparse.Raise(observation);
    if (count < checkpoint) continue;
    checkpoint *= 10;
    const std::string where = " after " + std::to_string(count) + " elements";
    if (!SurvivesDenseEncoding(registers)) return "the dense encoding is wrong" + where;
    const hll::Histogram histogram = hll::HistogramOf(registers, HllSimd());
    if (count <= kSparseElements && hll::HistogramOfSparse(hll::BodyOf(sparse.value())) != histogram) {
      return "the sparse encoding is wrong" + where;
    }
    const uint64_t estimate = hll::Estimate(histogram);
    if (std::abs(static_cast<double>(estimate) / static_cast<double>(count) - 1) > tolerance) {
      return "the estimate is " + std::to_string(estimate) + where;
    }
  }
  return {};
}

}  // namespace

storage::Simd HllSimd() {
  return hll_simd_enabled.load(std::memory_order_relaxed) ? storage::SupportedSimd() : storage::Simd::kPortable;
}

void RunPfdebug(Call& call) {
  const std::string_view subcommand = call.argv[1];
  if (IsWord(subcommand, "simd")) return SwitchHllSimd(call);
  const storage::Key key = call.key(2);
  const storage::Entry* const entry = FindToWrite(call, key);
  if (entry == nullptr) return call.reply->Error("ERR The specified key does not exist");
  storage::IntText scratch;
  const std::optional<std::string_view> value = AsHyperLogLog(call, *entry, &scratch);
  if (!value) return;
  const bool was_dense = hll::IsDense(*value);

  if (IsWord(subcommand, "encoding")) return call.reply->Status(was_dense ? "dense" : "sparse");
  if (IsWord(subcommand, "decode")) {
    if (was_dense) return call.reply->Error("ERR HLL encoding is not sparse");
    return call.reply->Bulk(hll::DescribeSparse(hll::BodyOf(*value)));
  }
  const bool lists_registers = IsWord(subcommand, "getreg");
  if (!lists_registers && !IsWord(subcommand, "todense")) {
    return call.reply->Error("ERR Unknown PFDEBUG subcommand '" + std::string(subcommand) + "'");
  }
  // GETREG converts the value too.
  const std::optional<std::string> dense = was_dense ? std::string(*value) : HllToDense(*value);
  if (!dense) return ReplyCorruptHll(call);
  if (!was_dense)
    storage::SetStringKeepExpiry(call.shard->context(), call.caller.db, key, *dense, storage::kSilentEvent);
  if (lists_registers) return ReplyHllRegisters(call, *dense);
  call.reply->Integer(was_dense ? 0 : 1);
}

void RunPfselftest(Call& call) {
  const std::string failure = FindHllFailure();
  if (!failure.empty()) return call.reply->Error("TESTFAILED " + failure);
  call.reply->Ok();
}

}  // namespace skein::node

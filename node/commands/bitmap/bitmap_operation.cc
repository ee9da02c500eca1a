// BITOP. The result is computed in blocks that stay in the processor's cache while every source is applied to them.
#include <algorithm>
#include <cstring>
#include <span>
#include <string>

#include "absl/container/inlined_vector.h"
#include "node/commands/bitmap/bit_kernels.h"
#include "node/commands/bitmap/bitmap.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/working_memory.h"

namespace skein::node {
namespace {

using storage::Entry;

// Null stands for a missing key.
using BitopSources = std::span<const Entry* const>;

// A range of the result. A source that ends before the range does is padded with zeros.
struct BitopBlock {
  static constexpr size_t kMaxSize = 8 << 10;

  char* bytes;
  size_t offset, size;

  std::string_view view() const { return {bytes, size}; }
  // Calls fn(position in the block, part) for the bytes that `source` has in the range. Returns how many there are.
  template <typename F>
  size_t ForEachPart(const Entry* source, F fn) const {
    const size_t source_size = source == nullptr ? 0 : source->string_size();
    if (source_size <= offset) return 0;
    size_t done = 0;
    source->ForEachPart(offset, std::min(size, source_size - offset), [&](std::string_view part) {
      fn(done, part);
      done += part.size();
    });
    return done;
  }
  void Assign(const Entry* source) const {
    const size_t done = ForEachPart(
        source, [this](size_t at, std::string_view part) { std::memcpy(bytes + at, part.data(), part.size()); });
    std::memset(bytes + done, 0, size - done);
  }
  bool CoveredBy(const Entry* source) const { return source != nullptr && source->string_size() >= offset + size; }
  // Assign and Combine in one pass. Both sources cover the range.
  void AssignCombined(BitOperator op, const Entry* left, const Entry* right) const {
    ForEachPart(left, [&](size_t begin, std::string_view outer) {
      BitopBlock{bytes + begin, offset + begin, outer.size()}.ForEachPart(right, [&](size_t at, std::string_view part) {
        CombineBits(op, bytes + begin + at, outer.data() + at, part);
      });
    });
  }
  void Combine(BitOperator op, BitopSources sources) const {
    for (const Entry* source : sources) {
      const size_t done =
          ForEachPart(source, [&](size_t at, std::string_view part) { CombineBits(op, bytes + at, part); });
      if (op == BitOperator::kAnd) std::memset(bytes + done, 0, size - done);
    }
  }
};

template <BitOperator kOp>
void FoldSources(const BitopBlock& block, BitopSources sources) {
  const bool pair = sources.size() > 1 && block.CoveredBy(sources[0]) && block.CoveredBy(sources[1]);
  pair ? block.AssignCombined(kOp, sources[0], sources[1]) : block.Assign(sources[0]);
  block.Combine(kOp, sources.subspan(pair ? 2 : 1));
}

void InvertSource(const BitopBlock& block, BitopSources sources) { block.Combine(BitOperator::kNot, sources); }

// The union of all sources but the first, combined with the first.
template <BitOperator kOp>
void UniteOthersThen(const BitopBlock& block, BitopSources sources) {
  FoldSources<BitOperator::kOr>(block, sources.subspan(1));
  block.Combine(kOp, sources.first(1));
}

// The bits that are set in exactly one source.
void KeepUniqueBits(const BitopBlock& block, BitopSources sources) {
  char seen_bytes[BitopBlock::kMaxSize], fresh_bytes[BitopBlock::kMaxSize];
  const BitopBlock seen{seen_bytes, block.offset, block.size}, fresh{fresh_bytes, block.offset, block.size};
  block.Assign(sources[0]);
  seen.Assign(sources[0]);
  for (size_t i = 1; i < sources.size(); ++i) {
    fresh.Assign(sources[i]);
    CombineBits(BitOperator::kAndNot, block.bytes, fresh.view());
    CombineBits(BitOperator::kAndNot, fresh.bytes, seen.view());
    CombineBits(BitOperator::kOr, block.bytes, fresh.view());
    CombineBits(BitOperator::kOr, seen.bytes, fresh.view());
  }
}

struct BitopRow {
  enum Arity : uint8_t { kAny, kOne, kTwoOrMore };

  std::string_view name;
  Arity arity;
  void (*compute)(const BitopBlock&, BitopSources);
};

constexpr BitopRow kBitopRows[] = {
    {"AND", BitopRow::kAny, FoldSources<BitOperator::kAnd>},
    {"OR", BitopRow::kAny, FoldSources<BitOperator::kOr>},
    {"XOR", BitopRow::kAny, FoldSources<BitOperator::kXor>},
    {"NOT", BitopRow::kOne, InvertSource},
    {"DIFF", BitopRow::kTwoOrMore, FoldSources<BitOperator::kAndNot>},
    {"DIFF1", BitopRow::kTwoOrMore, UniteOthersThen<BitOperator::kAndNot>},
    {"ANDOR", BitopRow::kTwoOrMore, UniteOthersThen<BitOperator::kAnd>},
    {"ONE", BitopRow::kAny, KeepUniqueBits},
};

}  // namespace

void RunBitop(Call& call) {
  constexpr size_t kFirstSource = 3;
  const BitopRow* const row =
      std::ranges::find_if(kBitopRows, [&call](const BitopRow& r) { return IsWord(call.argv[1], r.name); });
  if (row == std::end(kBitopRows)) return call.reply->SyntaxError();
  const bool single = call.argv.size() == kFirstSource + 1;
  if (row->arity == BitopRow::kOne && !single) {
    return call.reply->Error("ERR BITOP NOT must be called with a single source key.");
  }
  if (row->arity == BitopRow::kTwoOrMore && single) {
    return call.reply->Error("ERR BITOP " + std::string(row->name) + " must be called with at least two source keys.");
  }

  absl::InlinedVector<const Entry*, 8> sources;
  size_t size = 0;
  for (size_t i = kFirstSource; i < call.argv.size(); ++i) {
    const Entry* const source = sources.emplace_back(FindToRead(call, call.key(i)));
    if (source == nullptr) continue;
    if (!CheckString(call, *source)) return;
    size = std::max(size, source->string_size());
  }

  const storage::Key destination = call.key(2);
  if (size == 0) {
    call.shard->Delete(call.caller.db, destination, "del", /*lazy=*/true);
    return call.reply->Integer(0);
  }
  // A long result exists three times: in a buffer, in the log and in the keyspace.
  if (!CheckWorkingMemory(call, 3 * size)) return;
  const auto compute = [&](char* result) {
    for (size_t offset = 0; offset < size; offset += BitopBlock::kMaxSize) {
      row->compute({result + offset, offset, std::min(size - offset, BitopBlock::kMaxSize)}, sources);
    }
  };
  call.shard->SetComputedString(call.caller.db, destination, size, compute, "set", call.argv.subspan(kFirstSource));
  call.reply->Integer(static_cast<int64_t>(size));
}

}  // namespace skein::node

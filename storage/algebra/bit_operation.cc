// The result is computed in blocks that stay in the processor's cache while every source is applied to them.
#include "storage/algebra/bit_operation.h"

#include <algorithm>
#include <cstring>

#include "storage/algebra/bit_kernels.h"

namespace skein::storage {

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

namespace {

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

constexpr BitOperation kBitOperations[] = {
    {"AND", BitOperation::kAny, FoldSources<BitOperator::kAnd>},
    {"OR", BitOperation::kAny, FoldSources<BitOperator::kOr>},
    {"XOR", BitOperation::kAny, FoldSources<BitOperator::kXor>},
    {"NOT", BitOperation::kOne, InvertSource},
    {"DIFF", BitOperation::kTwoOrMore, FoldSources<BitOperator::kAndNot>},
    {"DIFF1", BitOperation::kTwoOrMore, UniteOthersThen<BitOperator::kAndNot>},
    {"ANDOR", BitOperation::kTwoOrMore, UniteOthersThen<BitOperator::kAnd>},
    {"ONE", BitOperation::kAny, KeepUniqueBits},
};

}  // namespace

void BitOperation::Compute(BitopSources sources, char* result, size_t size) const {
  for (size_t offset = 0; offset < size; offset += BitopBlock::kMaxSize) {
    compute_block({result + offset, offset, std::min(size - offset, BitopBlock::kMaxSize)}, sources);
  }
}

std::span<const BitOperation> BitOperations() { return kBitOperations; }

size_t BitopSize(BitopSources sources) {
  size_t size = 0;
  for (const Entry* const source : sources) size = std::max(size, source == nullptr ? 0 : source->string_size());
  return size;
}

}  // namespace skein::storage

#include "storage/algebra/hll_sparse.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace skein::storage::hll {
namespace {

struct SparseRun {
  static constexpr uint32_t kMaxRank = 32, kMaxRankedLength = 4, kMaxShortZeros = 64;

  uint32_t rank, length;
  uint32_t bytes;  // 0: there is no complete run

  static SparseRun At(std::string_view encoded, size_t offset) {
    if (offset >= encoded.size()) return {};
    const uint32_t first = static_cast<uint8_t>(encoded[offset]);
    if (first >= 0x80) return {(first >> 2 & 31) + 1, (first & 3) + 1, 1};
    if (first < 0x40) return {0, first + 1, 1};
    if (offset + 1 == encoded.size()) return {};
    return {0, ((first & 63) << 8 | static_cast<uint8_t>(encoded[offset + 1])) + 1, 2};
  }

  // Writes the shortest encoding of a run, which may be empty. Returns its end.
  static char* Write(char* to, uint32_t rank, uint32_t length) {
    if (length == 0) return to;
    if (rank == 0 && length > kMaxShortZeros) *to++ = static_cast<char>(0x40 | (length - 1) >> 8);
    *to++ = static_cast<char>(rank == 0 ? length - 1 : 0x80 | (rank - 1) << 2 | (length - 1));
    return to;
  }
};

// The whole runs in eight bytes that begin with a run, added up without a branch for each.
struct SparseBlock {
  static constexpr size_t kSize = 8;

  explicit SparseBlock(const char* at) {
    static_assert(std::endian::native == std::endian::little);
    constexpr uint64_t kEach = 0x0101'0101'0101'0101, kEachOther = 0x00ff'00ff'00ff'00ff;
    const auto sum = [](uint64_t eight) {
      return static_cast<uint32_t>(((eight & kEachOther) + (eight >> 8 & kEachOther)) * 0x0001'0001'0001'0001 >> 48);
    };
    uint64_t word;
    std::memcpy(&word, at, kSize);
    // Flags are the lowest bit of a byte. A byte 01xxxxxx begins a two-byte run unless it ends one.
    const uint64_t candidates = word >> 6 & ~(word >> 7) & kEach;
    uint64_t firsts = candidates;
    for (int round = 1; round < 8 && firsts != (candidates & ~(firsts << 8)); ++round)
      firsts = candidates & ~(firsts << 8);
    const uint64_t cut = firsts & uint64_t{1} << 56;  // its second byte is beyond the block
    const uint64_t seconds = firsts << 8, singles = kEach & ~firsts & ~seconds, ranked = singles & word >> 7;
    bytes = kSize - (cut >> 56);
    // Each run is one longer than it says.
    const uint64_t low = (word & (seconds * 255 | ranked * 3 | (singles ^ ranked) * 63)) + (singles | (firsts ^ cut));
    registers = sum(low) + (sum(word & (firsts ^ cut) * 63) << 8);
  }

  size_t bytes;
  uint32_t registers;
};

// Calls fn(first index, run) for runs within the registers. Returns whether the body covers exactly all of them.
template <typename F>
bool ForEachSparseRun(std::string_view body, F fn) {
  uint32_t index = 0;
  for (size_t offset = 0; offset < body.size();) {
    const SparseRun run = SparseRun::At(body, offset);
    if (run.bytes == 0 || run.length > kRegisterCount - index) return false;
    fn(index, run);
    index += run.length;
    offset += run.bytes;
  }
  return index == kRegisterCount;
}

}  // namespace

bool MergeSparse(std::string_view body, Registers* registers) {
  return ForEachSparseRun(body, [registers](uint32_t first, const SparseRun& run) {
    if (run.rank == 0) return;
    for (uint32_t i = first; i < first + run.length; ++i) {
      (*registers)[i] = std::max((*registers)[i], static_cast<uint8_t>(run.rank));
    }
  });
}

std::optional<Histogram> HistogramOfSparse(std::string_view body) {
  Histogram histogram{};
  if (!ForEachSparseRun(body, [&](uint32_t, const SparseRun& run) { histogram[run.rank] += run.length; })) {
    return std::nullopt;
  }
  return histogram;
}

std::string DescribeSparse(std::string_view body) {
  std::string text;
  size_t offset = 0;
  for (SparseRun run = SparseRun::At(body, 0); run.bytes != 0; run = SparseRun::At(body, offset += run.bytes)) {
    if (!text.empty()) text += ' ';
    text += run.rank != 0 ? "v:" + std::to_string(run.rank) + "," : run.bytes == 2 ? "Z:" : "z:";
    text += std::to_string(run.length);
  }
  return text;
}

std::optional<SparseEditor::Position> SparseEditor::Locate(uint32_t index) {
  // The search can resume only if it will pass at least one run, which then becomes previous_.
  if (index < previous_.index + SparseRun::At(value_, previous_.offset).length) previous_ = {};
  const std::string_view value = value_;
  // Skips to the last block that ends before the register.
  Position start = previous_;
  for (Position next = start; next.offset + SparseBlock::kSize <= value.size();) {
    const SparseBlock block(&value[next.offset]);
    if (next.index + block.registers > index) break;
    start = next;
    next = {next.offset + block.bytes, next.index + block.registers};
  }
  for (Position at = start, before = start;;) {
    const SparseRun run = SparseRun::At(value, at.offset);
    if (run.bytes == 0) return std::nullopt;
    if (index < at.index + run.length) {
      previous_ = before;
      return at;
    }
    before = at;
    at = {at.offset + run.bytes, at.index + run.length};
  }
}

void SparseEditor::JoinRunsAfterPrevious() {
  constexpr int kSteps = 5;  // a step either joins two runs or passes one
  size_t offset = previous_.offset;
  for (int step = 0; step < kSteps; ++step) {
    const SparseRun run = SparseRun::At(edited_, offset), next = SparseRun::At(edited_, offset + run.bytes);
    if (run.rank != 0 && run.rank == next.rank && run.length + next.length <= SparseRun::kMaxRankedLength) {
      SparseRun::Write(&edited_[offset], run.rank, run.length + next.length);
      edited_.erase(offset + 1, 1);
    } else {
      offset += run.bytes;
    }
  }
}

SparseEditor::Outcome SparseEditor::Raise(Observation observation) {
  if (observation.rank > SparseRun::kMaxRank) return Outcome::kNeedsDense;
  const std::optional<Position> at = Locate(observation.index);
  if (!at) return Outcome::kCorrupt;
  const SparseRun run = SparseRun::At(value_, at->offset);
  if (run.rank >= observation.rank) return Outcome::kUnchanged;

  char replacement[5];
  const uint32_t before = observation.index - at->index;
  char* end = SparseRun::Write(replacement, run.rank, before);
  end = SparseRun::Write(end, observation.rank, 1);
  end = SparseRun::Write(end, run.rank, run.length - before - 1);
  const auto bytes = static_cast<size_t>(end - replacement);
  if (bytes > run.bytes && value_.size() + bytes - run.bytes > max_bytes_) return Outcome::kNeedsDense;

  if (edited_.empty()) {
    edited_.reserve(value_.size() + sizeof(replacement));
    edited_ = value_;
    InvalidateCache(&edited_);
  }
  edited_.replace(at->offset, run.bytes, replacement, bytes);
  JoinRunsAfterPrevious();
  value_ = edited_;
  return Outcome::kRaised;
}

}  // namespace skein::storage::hll

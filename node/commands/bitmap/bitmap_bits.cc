// SETBIT, GETBIT, BITCOUNT and BITPOS. None of them copies a long string.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>

#include "node/commands/bitmap/bitmap.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "storage/algebra/bit_kernels.h"
#include "storage/shard/string_effects.h"

namespace skein::node {
namespace {

using storage::Entry;

uint8_t ByteOfString(const Entry& entry, uint64_t index) {
  uint8_t byte = 0;
  entry.ForEachPart(index, 1, [&byte](std::string_view part) { byte = static_cast<uint8_t>(part[0]); });
  return byte;
}

constexpr uint8_t MaskOfBit(uint64_t offset) { return static_cast<uint8_t>(0x80 >> offset % 8); }

// Bits `first` to `last` of a string, inclusive.
struct BitSpan {
  uint64_t first, last;

  uint64_t first_byte() const { return first / 8; }
  uint64_t last_byte() const { return last / 8; }
  // The bits of the first and of the last byte that lie outside the span.
  uint8_t before_first() const { return static_cast<uint8_t>(0xff00 >> first % 8); }
  uint8_t after_last() const { return static_cast<uint8_t>(0x7f >> last % 8); }
};

// The arguments [start [end [BYTE | BIT]]]. Negative indexes count from the end.
struct BitRangeWords {
  int64_t start = 0, end = -1;
  bool in_bits = false;

  bool ParseUnit(std::string_view word) {
    in_bits = IsWord(word, "bit");
    return in_bits || IsWord(word, "byte");
  }
  // The selected bits of a string of `bytes` bytes; nullopt if there are none.
  std::optional<BitSpan> Resolve(uint64_t bytes) const {
    const auto size = static_cast<int64_t>(in_bits ? bytes * 8 : bytes);
    const int64_t first = start < 0 ? std::max<int64_t>(size + start, 0) : start;
    const int64_t last = std::min(end < 0 ? std::max<int64_t>(size + end, 0) : end, size - 1);
    if (first > last) return std::nullopt;
    const uint64_t unit = in_bits ? 1 : 8;
    return BitSpan{static_cast<uint64_t>(first) * unit, static_cast<uint64_t>(last + 1) * unit - 1};
  }
};

uint64_t CountBitsInSpan(const Entry& entry, const BitSpan& span) {
  uint64_t count = 0;
  entry.ForEachPart(span.first_byte(), span.last_byte() - span.first_byte() + 1,
                    [&count](std::string_view part) { count += storage::CountBits(part); });
  if (span.before_first() != 0) {
    count -= std::popcount<uint8_t>(ByteOfString(entry, span.first_byte()) & span.before_first());
  }
  if (span.after_last() != 0) {
    count -= std::popcount<uint8_t>(ByteOfString(entry, span.last_byte()) & span.after_last());
  }
  return count;
}

// The index of the first byte in [begin, end) that differs from `filler`, or `end`.
uint64_t SkipFillerBytes(const Entry& entry, uint64_t begin, uint64_t end, uint8_t filler) {
  constexpr uint64_t kStep = 256 << 10;  // ForEachPart cannot stop early
  bool found = false;
  while (begin < end && !found) {
    entry.ForEachPart(begin, std::min(end - begin, kStep), [&](std::string_view part) {
      if (found) return;
      const size_t skipped = storage::CountLeadingBytes(part, filler);
      begin += skipped;
      found = skipped < part.size();
    });
  }
  return begin;
}

std::optional<uint64_t> FindBitInSpan(const Entry& entry, const BitSpan& span, bool bit) {
  const uint8_t filler = bit ? 0x00 : 0xff;
  uint64_t index = span.first_byte();
  auto matches = static_cast<uint8_t>((ByteOfString(entry, index) ^ filler) & ~span.before_first());
  if (matches == 0) {
    index = SkipFillerBytes(entry, index + 1, span.last_byte() + 1, filler);
    if (index > span.last_byte()) return std::nullopt;
    matches = ByteOfString(entry, index) ^ filler;
  }
  const uint64_t position = index * 8 + std::countl_zero(matches);
  return position <= span.last ? std::optional(position) : std::nullopt;
}

}  // namespace

void RunSetbit(Call& call) {
  const std::optional<uint64_t> offset = ParseBitOffset(call, call.argv[2]);
  if (!offset) return;
  const bool bit = call.argv[3] == "1";
  if (!bit && call.argv[3] != "0") return call.reply->Error("ERR bit is not an integer or out of range");
  const storage::Key key = call.key(1);
  const Entry* const entry = FindToWrite(call, key);
  if (entry != nullptr && !CheckString(call, *entry)) return;
  const uint64_t index = *offset / 8;
  const bool grows = entry == nullptr || index >= entry->string_size();
  if (grows && !CheckBitmapGrowth(call, entry, index + 1)) return;
  const uint8_t byte = grows ? 0 : ByteOfString(*entry, index), mask = MaskOfBit(*offset);
  const bool old_bit = (byte & mask) != 0;
  if (grows || old_bit != bit) {
    const auto changed = static_cast<char>(bit ? byte | mask : byte & ~mask);
    storage::SetRange(call.shard->context(), call.caller.db, key, index, {&changed, 1}, "setbit");
  }
  call.reply->Integer(old_bit ? 1 : 0);
}

void RunGetbit(Call& call) {
  const std::optional<uint64_t> offset = ParseBitOffset(call, call.argv[2]);
  if (!offset) return;
  const Entry* const entry = FindToRead(call, call.key(1));
  if (entry != nullptr && !CheckString(call, *entry)) return;
  const bool inside = entry != nullptr && *offset / 8 < entry->string_size();
  call.reply->Integer(inside && (ByteOfString(*entry, *offset / 8) & MaskOfBit(*offset)) != 0 ? 1 : 0);
}

// A start without an end is Valkey's syntax.
void RunBitcount(Call& call) {
  const Args words = call.argv.subspan(2);
  BitRangeWords range;
  if (words.size() > 3) return call.reply->SyntaxError();
  if (!words.empty() && !ParseInt64(words[0], &range.start)) return call.reply->NotAnInteger();
  if (words.size() > 1 && !ParseInt64(words[1], &range.end)) return call.reply->NotAnInteger();
  if (words.size() > 2 && !range.ParseUnit(words[2])) return call.reply->SyntaxError();
  const Entry* const entry = FindToRead(call, call.key(1));
  if (entry == nullptr) return call.reply->Integer(0);
  if (!CheckString(call, *entry)) return;
  if (range.start < 0 && range.start > range.end) return call.reply->Integer(0);
  const std::optional<BitSpan> span = range.Resolve(entry->string_size());
  call.reply->Integer(span ? static_cast<int64_t>(CountBitsInSpan(*entry, *span)) : 0);
}

void RunBitpos(Call& call) {
  int64_t bit = 0;
  if (!ParseInt64(call.argv[2], &bit)) return call.reply->NotAnInteger();
  if (bit != 0 && bit != 1) return call.reply->Error("ERR The bit argument must be 1 or 0.");
  const Args words = call.argv.subspan(3);
  const bool has_end = words.size() > 1;
  BitRangeWords range;
  if (words.size() > 3) return call.reply->SyntaxError();
  if (!words.empty() && !ParseInt64(words[0], &range.start)) return call.reply->NotAnInteger();
  if (words.size() > 2 && !range.ParseUnit(words[2])) return call.reply->SyntaxError();
  if (has_end && !ParseInt64(words[1], &range.end)) return call.reply->NotAnInteger();
  const Entry* const entry = FindToRead(call, call.key(1));
  if (entry == nullptr) return call.reply->Integer(bit == 1 ? -1 : 0);
  if (!CheckString(call, *entry)) return;
  const std::optional<BitSpan> span = range.Resolve(entry->string_size());
  if (!span) return call.reply->Integer(-1);
  if (const std::optional<uint64_t> position = FindBitInSpan(*entry, *span, bit == 1)) {
    return call.reply->Integer(static_cast<int64_t>(*position));
  }
  // Without an explicit end, the string counts as padded with zeros.
  call.reply->Integer(bit == 0 && !has_end ? static_cast<int64_t>(span->last + 1) : -1);
}

}  // namespace skein::node

// BITFIELD and BITFIELD_RO: integers of 1 to 64 bits at any bit offset, most significant bit first.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/container/inlined_vector.h"
#include "node/commands/bitmap/bitmap.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/string_patch.h"
#include "storage/log/effect.h"

namespace skein::node {
namespace {

enum class FieldOverflow : uint8_t { kWrap, kSaturate, kFail };

struct BitField {
  uint64_t offset = 0;
  unsigned width = 0;
  bool is_signed = false;

  uint64_t first_byte() const { return offset / 8; }
  size_t bytes() const { return (offset % 8 + width + 7) / 8; }

  // `at` points to the first byte of the field.
  int64_t Load(const uint8_t* at) const { return Wrap(static_cast<uint64_t>(Gather(at) >> padding())); }
  void Store(uint8_t* at, int64_t value) const {
    const __uint128_t mask = ((__uint128_t{1} << width) - 1) << padding();
    __uint128_t bits = (Gather(at) & ~mask) | (static_cast<__uint128_t>(value) << padding() & mask);
    for (size_t i = bytes(); i-- > 0; bits >>= 8) at[i] = static_cast<uint8_t>(bits);
  }
  // The value to store for `exact`; nullopt if the operation fails.
  std::optional<int64_t> Fit(__int128_t exact, FieldOverflow overflow) const {
    const __int128_t max = (__int128_t{1} << (is_signed ? width - 1 : width)) - 1, min = is_signed ? -max - 1 : 0;
    if (overflow == FieldOverflow::kSaturate) return static_cast<int64_t>(std::clamp(exact, min, max));
    if (overflow == FieldOverflow::kFail && (exact < min || exact > max)) return std::nullopt;
    return Wrap(static_cast<uint64_t>(exact));
  }

 private:
  // The bits of the last byte that follow the field.
  size_t padding() const { return bytes() * 8 - offset % 8 - width; }
  __uint128_t Gather(const uint8_t* at) const {
    __uint128_t bits = 0;
    for (size_t i = 0; i < bytes(); ++i) bits = bits << 8 | at[i];
    return bits;
  }
  // The number that the low `width` bits represent.
  int64_t Wrap(uint64_t bits) const {
    const unsigned unused = 64 - width;
    return is_signed ? static_cast<int64_t>(bits << unused) >> unused : static_cast<int64_t>(bits << unused >> unused);
  }
};

struct FieldOperation {
  enum Kind : uint8_t { kGet, kSet, kIncrement };

  Kind kind = kGet;
  FieldOverflow overflow = FieldOverflow::kWrap;
  BitField field = {};
  int64_t operand = 0;

  // The result before overflow is handled. As in Redis, SET reads the operand for an unsigned field as unsigned.
  __int128_t ExactResult(int64_t old_value) const {
    if (kind == kIncrement) return __int128_t{old_value} + operand;
    return field.is_signed ? __int128_t{operand} : __int128_t{static_cast<uint64_t>(operand)};
  }
};

using FieldOperations = absl::InlinedVector<FieldOperation, 4>;

// The parsers write the error when they fail.
bool ParseBitField(Call& call, std::string_view type, std::string_view offset_word, BitField* field) {
  field->is_signed = type.starts_with('i');
  int64_t width = 0;
  if (!(field->is_signed || type.starts_with('u')) || !ParseInt64(type.substr(1), &width) || width < 1 ||
      width > (field->is_signed ? 64 : 63)) {
    call.reply->Error(
        "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.");
    return false;
  }
  field->width = static_cast<unsigned>(width);
  const std::optional<uint64_t> offset = ParseBitOffset(call, offset_word, field->width);
  field->offset = offset.value_or(0);
  return offset.has_value();
}

std::optional<FieldOverflow> ParseFieldOverflow(Call& call, std::string_view word) {
  if (IsWord(word, "wrap")) return FieldOverflow::kWrap;
  if (IsWord(word, "sat")) return FieldOverflow::kSaturate;
  if (IsWord(word, "fail")) return FieldOverflow::kFail;
  call.reply->Error("ERR Invalid OVERFLOW type specified");
  return std::nullopt;
}

bool ParseFieldOperations(Call& call, FieldOperations* operations) {
  FieldOverflow overflow = FieldOverflow::kWrap;
  for (Args words = call.argv.subspan(2); !words.empty();) {
    if (words.size() >= 2 && IsWord(words[0], "overflow")) {
      const std::optional<FieldOverflow> parsed = ParseFieldOverflow(call, words[1]);
      if (!parsed) return false;
      overflow = *parsed;
      words = words.subspan(2);
      continue;
    }
    FieldOperation operation{.overflow = overflow};
    if (words.size() >= 4 && IsWord(words[0], "set")) {
      operation.kind = FieldOperation::kSet;
    } else if (words.size() >= 4 && IsWord(words[0], "incrby")) {
      operation.kind = FieldOperation::kIncrement;
    } else if (words.size() < 3 || !IsWord(words[0], "get")) {
      call.reply->SyntaxError();
      return false;
    }
    if (!ParseBitField(call, words[1], words[2], &operation.field)) return false;
    const bool has_operand = operation.kind != FieldOperation::kGet;
    if (has_operand && !ParseInt64(words[3], &operation.operand)) {
      call.reply->NotAnInteger();
      return false;
    }
    operations->push_back(operation);
    words = words.subspan(has_operand ? 4 : 3);
  }
  return true;
}

// Runs one operation and writes its reply. `grows`: the command extends the string. Returns whether the operation
// counts as a change.
bool RunFieldOperation(const FieldOperation& operation, bool grows, StringPatch& patch, ReplyWriter& reply) {
  const BitField& field = operation.field;
  const int64_t old_value = field.Load(patch.Read(field.first_byte()));
  if (operation.kind == FieldOperation::kGet) {
    reply.Integer(old_value);
    return false;
  }
  const std::optional<int64_t> value = field.Fit(operation.ExactResult(old_value), operation.overflow);
  if (!value) {
    reply.Null();
    return false;
  }
  if (*value != old_value) field.Store(patch.Modify(field.first_byte(), field.bytes()), *value);
  reply.Integer(operation.kind == FieldOperation::kSet ? old_value : *value);
  return grows || *value != old_value;
}

void RunFieldOperations(Call& call, bool read_only) {
  FieldOperations operations;
  if (!ParseFieldOperations(call, &operations)) return;
  StringPatch patch;
  uint64_t written_end = 0;
  for (const FieldOperation& operation : operations) {
    const BitField& field = operation.field;
    patch.Cover(field.first_byte(), field.bytes());
    if (operation.kind != FieldOperation::kGet) written_end = std::max(written_end, field.first_byte() + field.bytes());
  }
  const bool writes = written_end != 0;
  if (writes && read_only) return call.reply->Error("ERR BITFIELD_RO only supports the GET subcommand");

  const storage::Key key = call.key(1);
  const storage::Entry* const entry = writes ? FindToWrite(call, key) : FindToRead(call, key);
  if (entry != nullptr && !CheckString(call, *entry)) return;
  if (!CheckBitmapGrowth(call, entry, written_end)) return;
  patch.Load(entry);
  // The string grows even if every write fails.
  const bool grows = written_end > (entry == nullptr ? 0 : entry->string_size());
  if (grows) patch.Modify(written_end - 1, 1);

  call.reply->Array(operations.size());
  bool changed = false;
  for (const FieldOperation& operation : operations) changed |= RunFieldOperation(operation, grows, patch, *call.reply);
  patch.Commit(call, key, changed ? "setbit" : storage::kSilentEvent);
}

}  // namespace

void RunBitfield(Call& call) { RunFieldOperations(call, /*read_only=*/false); }

void RunBitfieldRo(Call& call) { RunFieldOperations(call, /*read_only=*/true); }

}  // namespace skein::node

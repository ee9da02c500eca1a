#include "storage/values/packed_pairs.h"

#include <algorithm>

#include "storage/base/same_bytes.h"
#include "storage/values/list_element.h"
#include "storage/values/row_filler.h"

namespace skein::storage {

// ---- Reading -------------------------------------------------------------------------------------------------------

std::string_view PackedPairs::FieldAt(uint32_t place, NumberText* scratch) const {
  return FieldOf(CodeAt(place), PayloadAt(place), scratch);
}

[[gnu::flatten]] int PackedPairs::Find(std::string_view field, uint8_t tag) const {
  NumberText scratch;
  return FindTagged(tag, [&](uint32_t place) { return SameBytes(FieldAt(place, &scratch), field); });
}

[[gnu::flatten]] bool PackedPairs::Find(std::string_view field, uint8_t tag, FoundField* found) const {
  const auto matches = [&](uint32_t place) {
    At(place, found);
    return SameBytes(found->field, field);
  };
  if (FindTagged(tag, matches) >= 0) return true;
  static_cast<FieldValue&>(*found) = {};  // not another field with the same tag
  return false;
}

UnixMillis PackedPairs::NextExpiry() const {
  UnixMillis next = kNoExpiry;
  if (!expires()) return next;
  for (uint32_t place = 0; place < size(); ++place) {
    const UnixMillis at = ExpiryAt(place);
    if (at != kNoExpiry && (next == kNoExpiry || at < next)) next = at;
  }
  return next;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

class PackedPairs::Encoder {
 public:
  explicit Encoder(const FieldValue& pair)
      : pair_(pair), field_(ListElement::Of(pair.field)), value_(ListElement::Of(pair.value)) {}

  size_t code() const { return CodeOf(field_, value_); }
  void Write(char* payload) const {
    code() == kOutsideCode ? Outside::Write(payload, pair_.field, pair_.value) : WriteInside(field_, value_, payload);
  }

  static size_t CodeOf(const ListElement& field, const ListElement& value) {
    if (IsSmallCount(field, value)) return kSpecial + field.narrow_size() + 1;
    const size_t size = (field.narrow_size() < kLongField ? 1 : 2) + field.narrow_size() + value.narrow_size();
    return size <= kMostInside ? size : kOutsideCode;
  }
  static void WriteInside(const ListElement& field, const ListElement& value, char* payload) {
    const size_t size = field.narrow_size();
    if (!IsSmallCount(field, value)) {
      const size_t head = field.is_number() ? kLongField + size : std::min(size, kLongField);
      *payload++ = static_cast<char>(head | (value.is_number() ? kNumberValue : 0));
      if (head == kLongField) *payload++ = static_cast<char>(size);
    }
    field.WriteNarrow(payload);
    value.WriteNarrow(payload + size);
  }

 private:
  static bool IsSmallCount(const ListElement& field, const ListElement& value) {
    return field.is_number() && value.is_number() && value.narrow_size() == 1;
  }

  const FieldValue& pair_;
  const ListElement field_, value_;
};

[[gnu::flatten]] bool PackedPairs::Overwrite(const FieldValue& pair, uint8_t tag, int* place) {
  bool written = false;
  *place = FindTagged(tag, [&](uint32_t at) {
    char* const payload = PayloadAt(at);
    const size_t code = CodeAt(at);
    if (code == kOutsideCode) return Outside::At(payload).first() == pair.field;
    NumberText scratch;
    const char* old = payload;
    if (!SameBytes(ReadField(code, &old, &scratch), pair.field)) return false;
    const auto offset = static_cast<size_t>(old - payload);
    const ListElement value = ListElement::Of(pair.value);
    written = offset + value.narrow_size() == SizeOfCode(code) && ExpiryAt(at) == pair.expire_at &&
              value.is_number() == HasNumberValue(code, payload);
    if (written) value.WriteNarrow(payload + offset);
    return true;
  });
  return written;
}

[[gnu::flatten]] bool PackedPairs::Append(const FieldValue& pair, uint8_t tag) {
  const Encoder encoder(pair);
  char* const payload = InsertRow(size(), tag, encoder.code(), IntegerOf(pair.expire_at));
  if (payload != nullptr) encoder.Write(payload);
  return payload != nullptr;
}

[[gnu::flatten]] bool PackedPairs::Replace(uint32_t place, const FieldValue& pair) {
  const Encoder encoder(pair);
  char* const payload = ReplaceRow(place, encoder.code(), IntegerOf(pair.expire_at));
  if (payload != nullptr) encoder.Write(payload);
  return payload != nullptr;
}

[[gnu::flatten]] size_t PackedPairs::RoomToFill(std::span<const ListElement> words) {
  size_t bytes = 0;
  for (size_t i = 0; i < words.size(); i += 2) {
    const size_t code = Encoder::CodeOf(words[i], words[i + 1]);
    if (code == kOutsideCode) return SIZE_MAX;
    bytes += SizeOfCode(code);
  }
  return RoomFor(words.size() / 2, bytes);
}

[[gnu::flatten]] bool PackedPairs::Fill(std::span<const ListElement> words) {
  Filler filler(*this, words.size() / 2, /*width=*/0);
  ListElement::Scratch scratch;
  for (size_t i = 0; i < words.size(); i += 2) {
    const ListElement &field = words[i], &value = words[i + 1];
    const uint8_t tag = TagOf(HashKey(field.text(&scratch)));
    if (filler.Has(tag, [&](size_t place) { return words[2 * place] == field; })) return false;
    Encoder::WriteInside(field, value, filler.Add(tag, Encoder::CodeOf(field, value), IntegerOf(kNoExpiry)));
  }
  filler.Finish();
  return true;
}

size_t PackedPairs::SizeOf(const FieldValue& pair) { return SizeOfCode(Encoder(pair).code()); }

size_t PackedPairs::RoomWith(int place, const FieldValue& pair) const {
  const size_t bytes = used() + SizeOf(pair), each = WidthWithInteger(IntegerOf(pair.expire_at));
  if (place < 0) return RoomFor(size() + 1, bytes, each);
  return RoomFor(size(), bytes - SizeAt(static_cast<uint32_t>(place)), each);
}

}  // namespace skein::storage

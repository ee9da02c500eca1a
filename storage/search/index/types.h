// Small types that both the readers and the writer of an index use.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_TYPES_H_
#define SKEIN_STORAGE_SEARCH_INDEX_TYPES_H_

#include <array>
#include <bitset>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/slot.h"
#include "storage/search/schema/definition.h"

namespace skein::storage::search {

using SlotMask = std::bitset<kSlots>;
using FieldMask = std::bitset<kMaxFields>;

// Identifies a word or a stem within an index, or a tag within its field, until the next change.
using TermId = uint32_t;
inline constexpr TermId kNoTerm = UINT32_MAX;

// Returns whether to continue.
using TermVisitor = absl::FunctionRef<bool(std::string_view text, TermId term)>;

// The length of a document is the sum of the field weights of its words. It is an integer in this unit, so that sums
// do not depend on how the documents are spread over shards.
inline constexpr uint64_t kLengthUnit = 1000;

// The two terms of Stems. Either may be kNoTerm.
using StemIds = std::array<TermId, 2>;

// One word of a document. Positions skip stop words. Two fields, and two values of a JSON array, are 100 positions
// apart.
struct WordOccurrence {
  TermId word;
  uint32_t position;
  FieldId field;
  std::optional<StemIds> own_stems;  // set if the stem in the dictionary is not enough for this field
};

struct NumberRange {
  double min = 0, max = 0;
  bool exclude_min = false, exclude_max = false;
};

// Both coordinates are in degrees.
struct GeoPoint {
  double longitude = 0, latitude = 0;
};

// An index keeps this many bytes of a TEXT field that is not SORTABLE.
inline constexpr size_t kKeptTextBytes = 64;

// One value of a field. The text is as it was written, so its case is not folded and its tags are not split.
struct StoredValue {
  enum class Kind : uint8_t { kMissing, kNumber, kText, kBoolean };

  Kind kind = Kind::kMissing;
  bool truncated = false;  // `text` has only the first kKeptTextBytes
  double number = 0;
  std::string_view text = {};  // A boolean has both a number and a text.
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_TYPES_H_

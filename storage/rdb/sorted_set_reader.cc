// Sorted sets as the RDB format has them.
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>
#include <span>
#include <string>
#include <string_view>

#include "storage/keyspace/sorted_set.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

bool ParseScore(std::string_view text, double* score) {
  if (text.starts_with('+')) text.remove_prefix(1);
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *score);
  return error == std::errc() && end == text.data() + text.size();
}

// The sorted set that is being read.
class SortedSetBuilder {
 public:
  explicit SortedSetBuilder(RdbReader* reader) : reader_(reader) {}

  // Takes the result of PackedList::ReadAll, and overwrites it. False: the members must be added one by one.
  bool TryPack(std::span<ListElement> words) {
    if (words.empty() || words.size() % 2 != 0) return false;
    const size_t count = words.size() / 2;
    double scores[PackedList::kMostAtOnce / 2];
    for (size_t i = 0; i < count; ++i) {
      const ListElement& score = words[2 * i + 1];
      scores[i] = static_cast<double>(score.number());
      if (!score.is_number() && (!ParseScore(score.text(), &scores[i]) || std::isnan(scores[i]))) return false;
      words[i] = words[2 * i];
    }
    entry_.reset(SortedSetOps::TryPack(words.first(count), {scores, count}));
    return entry_ != nullptr;
  }
  bool Add(std::string_view member, double score) {
    if (std::isnan(score)) return reader_->Damaged("a score is not a number");
    bool added;
    entry_.reset(SortedSetOps::Set(Take().release(), {member, score}, SortedSetLimits::None(), &added));
    return added || reader_->Damaged("duplicate member in a sorted set");
  }
  EntryPtr Take() { return entry_ != nullptr ? std::move(entry_) : EntryPtr(SortedSetOps::New({}, kNoExpiry, 0)); }

 private:
  RdbReader* const reader_;
  EntryPtr entry_;
};

// A byte with the length of its text, or one of three that stand for themselves.
bool ReadScoreText(RdbReader* reader, double* score) {
  enum : uint8_t { kNotANumber = 253, kInfinity = 254, kMinusInfinity = 255 };
  uint8_t length;
  if (!reader->Little(&length)) return false;
  if (length >= kNotANumber) {
    constexpr double kInfinite = std::numeric_limits<double>::infinity();
    *score = length == kInfinity ? kInfinite : length == kMinusInfinity ? -kInfinite : std::nan("");
    return true;
  }
  char text[kNotANumber];
  for (uint8_t i = 0; i < length; ++i) {
    if (!reader->Little(&text[i])) return false;
  }
  return ParseScore({text, length}, score) || reader->Damaged("a score is not a number");
}

bool ReadMembers(bool as_text, RdbReader* reader, SortedSetBuilder* set) {
  uint64_t count;
  if (!reader->Length(&count)) return false;
  RdbScratch storage;
  for (; count > 0; --count) {
    std::string_view member;
    if (!reader->LastingString(&storage.text, &member)) return false;
    double score;
    uint64_t bits;
    if (as_text) {
      if (!ReadScoreText(reader, &score)) return false;
    } else {
      if (!reader->Little(&bits)) return false;
      score = std::bit_cast<double>(bits);
    }
    if (!set->Add(member, score)) return false;
  }
  return true;
}

// Members with the texts of their scores.
bool ReadPacked(PackedList::Kind kind, RdbReader* reader, SortedSetBuilder* set) {
  std::string_view bytes;
  if (!reader->PackedString(&bytes)) return false;
  if (set->TryPack(PackedList::ReadAll(kind, bytes))) return true;
  PackedList list(kind, bytes);
  for (auto words = list.NextBatch(); !words.empty(); words = list.NextBatch()) {
    for (size_t i = 0; i < words.size(); i += 2) {
      double score = 0;
      if (i + 1 == words.size() || !ParseScore(words[i + 1], &score)) {
        return reader->Damaged("a packed sorted set has a member without a score");
      }
      if (!set->Add(words[i], score)) return false;
    }
  }
  return list.whole() || reader->Damaged("a packed sorted set is damaged");
}

}  // namespace

EntryPtr ReadSortedSet(uint8_t form, RdbReader* reader) {
  SortedSetBuilder set(reader);
  bool read = false;
  switch (form) {
    case rdb::kTypeSortedSetText:
    case rdb::kTypeSortedSet:
      read = ReadMembers(/*as_text=*/form == rdb::kTypeSortedSetText, reader, &set);
      break;
    case rdb::kTypeSortedSetZiplist:
      read = ReadPacked(PackedList::Kind::kZiplist, reader, &set);
      break;
    case rdb::kTypeSortedSetListpack:
      read = ReadPacked(PackedList::Kind::kListpack, reader, &set);
      break;
    default:
      break;
  }
  return read ? set.Take() : nullptr;
}

}  // namespace skein::storage

// Hashes as the RDB format has them.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/hash.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

// The hash that is being read.
class HashBuilder {
 public:
  explicit HashBuilder(RdbReader* reader) : reader_(reader) {}

  // Takes all fields and values at once. False: they must be added one by one.
  bool TryPack(std::span<const ListElement> words) {
    if (!words.empty()) entry_.reset(HashOps::TryPack(words));
    return entry_ != nullptr;
  }
  bool Add(std::string_view field, std::string_view value, UnixMillis expire_at = kNoExpiry) {
    bool added;
    entry_.reset(HashOps::Set(Take().release(), {field, value, expire_at}, HashLimits::None(), &added));
    return added || reader_->Damaged("duplicate field in a hash");
  }
  EntryPtr Take() { return entry_ != nullptr ? std::move(entry_) : EntryPtr(HashOps::New({}, kNoExpiry, 0)); }

 private:
  RdbReader* const reader_;
  EntryPtr entry_;
};

// A time at which a field goes, `time` as it is written plus `later`.
bool AsTime(uint64_t written, UnixMillis later, RdbReader* reader, UnixMillis* time) {
  if (written > static_cast<uint64_t>(INT64_MAX) ||
      __builtin_add_overflow(static_cast<int64_t>(written), later, time) || *time < 0) {
    return reader->Damaged("invalid field expiration time");
  }
  return true;
}

// Pairs of strings; where `timed`, with a time before them, counted from `first` where there is one.
bool ReadPairs(bool timed, UnixMillis first, RdbReader* reader, HashBuilder* hash) {
  uint64_t count;
  if (!reader->Length(&count)) return false;
  RdbScratch field_storage;
  RdbScratch value_storage;
  for (; count > 0; --count) {
    UnixMillis at = kNoExpiry;
    uint64_t written = 0;
    if (timed && !reader->Length(&written)) return false;
    if (written != 0 && !AsTime(written, first == kNoExpiry ? 0 : first - 1, reader, &at)) return false;
    std::string_view field;
    std::string_view value;
    if (!reader->LastingString(&field_storage.text, &field)) return false;
    if (!reader->String(&value_storage.text, &value) || !hash->Add(field, value, at)) return false;
  }
  return true;
}

// As Valkey 9: the time behind each pair, -1 for none.
bool ReadValkeyPairs(RdbReader* reader, HashBuilder* hash) {
  uint64_t count;
  if (!reader->Length(&count)) return false;
  RdbScratch field_storage;
  RdbScratch value_storage;
  for (; count > 0; --count) {
    std::string_view field;
    std::string_view value;
    if (!reader->LastingString(&field_storage.text, &field) || !reader->LastingString(&value_storage.text, &value))
      return false;
    int64_t at;
    if (!reader->Little(&at)) return false;
    if (at < kNoExpiry) return reader->Damaged("invalid field expiration time");
    if (!hash->Add(field, value, at)) return false;
  }
  return true;
}

// A packed list of fields and values; where `timed`, with the time behind them, 0 for none.
bool ReadPackedHash(PackedList::Kind kind, bool timed, RdbReader* reader, HashBuilder* hash) {
  std::string_view bytes;
  if (!reader->PackedString(&bytes)) return false;
  if (!timed && hash->TryPack(PackedList::ReadAll(kind, bytes))) return true;
  PackedList list(kind, bytes);
  const size_t each = timed ? 3 : 2;
  for (auto words = list.NextBatch(); !words.empty(); words = list.NextBatch()) {
    if (words.size() % each != 0) return reader->Damaged("a packed hash ends within a field");
    for (size_t i = 0; i < words.size(); i += each) {
      UnixMillis at = 0;
      if (timed && (!ParseCanonicalInteger(words[i + 2], &at) || at < 0)) {
        return reader->Damaged("invalid field expiration time");
      }
      if (!hash->Add(words[i], words[i + 1], at == 0 ? kNoExpiry : at)) return false;
    }
  }
  return list.whole() || reader->Damaged("a packed hash is damaged");
}

using FieldNames = std::vector<std::string>;

// The names of a template are sorted, so duplicates are adjacent.
bool AddFieldName(std::string_view name, RdbReader* reader, FieldNames* names) {
  if (!names->empty() && name == names->back()) return reader->Damaged("duplicate field in a hash template");
  names->emplace_back(name);
  return true;
}

bool ReadFieldNames(RdbReader* reader, FieldNames* names) {
  uint64_t count = 0;
  if (!reader->Length(&count)) return false;
  RdbScratch storage;
  for (std::string_view name; count > 0; --count) {
    if (!reader->String(&storage.text, &name) || !AddFieldName(name, reader, names)) return false;
  }
  return true;
}

// The names in front of a value that refers to no template.
bool ReadOwnFieldNames(RdbReader* reader, FieldNames* names) {
  constexpr uint64_t kAsListpack = 0, kAsStrings = 1;
  uint64_t layout = 0;
  if (!reader->Length(&layout)) return false;
  if (layout == kAsStrings) return ReadFieldNames(reader, names);
  if (layout != kAsListpack) return reader->Damaged("unknown layout of a hash template");
  std::string_view bytes;
  if (!reader->PackedString(&bytes)) return false;
  PackedList list(PackedList::Kind::kListpack, bytes);
  IntText scratch;
  for (std::string_view name; list.Next(&name, &scratch);) {
    if (!AddFieldName(name, reader, names)) return false;
  }
  return list.whole() || reader->Damaged("a hash template is damaged");
}

const FieldNames* FindTemplate(const HashTemplates& templates, uint64_t id, RdbReader* reader) {
  if (const auto found = templates.find(id); found != templates.end()) return &found->second;
  reader->Damaged("unknown hash template " + std::to_string(id));
  return nullptr;
}

// A listpack of a template's ID and the values. The ID counts only if `names` is null.
bool ReadPackedValues(const FieldNames* names, const HashTemplates& templates, RdbReader* reader, HashBuilder* hash) {
  constexpr std::string_view kMismatch = "the values of a hash do not match its template";
  std::string_view bytes;
  if (!reader->PackedString(&bytes)) return false;
  PackedList list(PackedList::Kind::kListpack, bytes);
  IntText scratch;
  std::string_view value;
  int64_t id = 0;
  if (!list.Next(&value, &scratch) || !ParseCanonicalInteger(value, &id)) return reader->Damaged(kMismatch);
  if (names == nullptr) names = FindTemplate(templates, static_cast<uint64_t>(id), reader);
  if (names == nullptr) return false;
  for (const std::string& name : *names) {
    if (!list.Next(&value, &scratch)) return reader->Damaged(kMismatch);
    if (!hash->Add(name, value)) return false;
  }
  return (!list.Next(&value, &scratch) && list.whole()) || reader->Damaged(kMismatch);
}

// A template's ID if `names` is null, and a string for each name.
bool ReadPlainValues(const FieldNames* names, const HashTemplates& templates, RdbReader* reader, HashBuilder* hash) {
  if (uint64_t id = 0; names == nullptr && reader->Length(&id)) names = FindTemplate(templates, id, reader);
  if (names == nullptr) return false;
  RdbScratch storage;
  for (const std::string& name : *names) {
    std::string_view value;
    if (!reader->String(&storage.text, &value) || !hash->Add(name, value)) return false;
  }
  return true;
}

}  // namespace

bool ReadHashTemplate(RdbReader* reader, HashTemplates* templates) {
  uint64_t id = 0;
  if (!reader->Length(&id)) return false;
  const auto [entry, added] = templates->try_emplace(id);
  return added ? ReadFieldNames(reader, &entry->second) : reader->Damaged("duplicate hash template");
}

EntryPtr ReadHash(uint8_t form, bool valkey, RdbReader* reader, const HashTemplates& templates) {
  FieldNames names;
  HashBuilder hash(reader);
  UnixMillis first = kNoExpiry;
  bool read = false;
  switch (form) {
    case rdb::kTypeHash:
      read = ReadPairs(/*timed=*/false, first, reader, &hash);
      break;
    case rdb::kTypeHashZipmap:
      read = ReadPackedHash(PackedList::Kind::kZipmap, /*timed=*/false, reader, &hash);
      break;
    case rdb::kTypeHashZiplist:
      read = ReadPackedHash(PackedList::Kind::kZiplist, /*timed=*/false, reader, &hash);
      break;
    case rdb::kTypeHashListpack:
      read = ReadPackedHash(PackedList::Kind::kListpack, /*timed=*/false, reader, &hash);
      break;
    case rdb::kTypeHashTimedPreGa:
      read = valkey ? ReadValkeyPairs(reader, &hash) : ReadPairs(/*timed=*/true, first, reader, &hash);
      break;
    case rdb::kTypeHashTimed:
      read = reader->Little(&first) && (first >= 0 || reader->Damaged("negative field expiration time")) &&
             ReadPairs(/*timed=*/true, first, reader, &hash);
      break;
    case rdb::kTypeHashListpackTimed:
      read = reader->Little(&first) && ReadPackedHash(PackedList::Kind::kListpack, /*timed=*/true, reader, &hash);
      break;
    case rdb::kTypeHashListpackTimedPreGa:
      read = ReadPackedHash(PackedList::Kind::kListpack, /*timed=*/true, reader, &hash);
      break;
    case rdb::kTypeHashTemplateListpack:
      read = ReadOwnFieldNames(reader, &names) && ReadPackedValues(&names, templates, reader, &hash);
      break;
    case rdb::kTypeHashTemplateListpackRef:
      read = ReadPackedValues(nullptr, templates, reader, &hash);
      break;
    case rdb::kTypeHashTemplateArray:
      read = ReadOwnFieldNames(reader, &names) && ReadPlainValues(&names, templates, reader, &hash);
      break;
    case rdb::kTypeHashTemplateArrayRef:
      read = ReadPlainValues(nullptr, templates, reader, &hash);
      break;
    default:
      break;
  }
  return read ? hash.Take() : nullptr;
}

}  // namespace skein::storage

#include "node/to_redis/effect_commands.h"

#include <string>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/module_entry.h"
#include "storage/shard/module_rows.h"

namespace skein::node {
namespace {

using storage::Verb;

bool IsFirstOfItsValue(const storage::List& list, uint64_t index) {
  const storage::ListElement wanted = list.At(index);
  bool first = true;
  list.ForEach(0, index, [&](const storage::ListElement& element) { return first = !(element == wanted); });
  return first;
}

// The command takes a pivot instead of an index, and finds the pivot's first occurrence.
bool AddListInsert(const KeyEffect& e, ChangeText* out) {
  const storage::List list(*e.before);
  const auto index = static_cast<uint64_t>(NumberInEffect(e.words[0]));
  if (index == 0 || index == list.size()) {
    out->Add(e.db, {index == 0 ? "LPUSH" : "RPUSH", e.key, e.words[1]});
    return true;
  }
  for (const uint64_t pivot : {index, index - 1}) {
    if (!IsFirstOfItsValue(list, pivot)) continue;
    storage::ListElement::Scratch scratch{};
    out->Add(e.db, {"LINSERT", e.key, pivot == index ? "BEFORE" : "AFTER", list.At(pivot).text(&scratch), e.words[1]});
    return true;
  }
  return false;
}

// HSET clears the fields' TTLs, so they are set again.
void AddHashSetKeep(const KeyEffect& e, ChangeText* out) {
  out->Add(e.db, {"HSET", e.key}, e.words);
  for (size_t i = 0; i < e.words.size(); i += 2) {
    storage::FoundField field;
    if (!storage::Hash(*e.before).Find(e.words[i], &field) || field.expire_at < e.now) continue;
    out->Add(e.db, {"HPEXPIREAT", e.key, std::to_string(field.expire_at), "FIELDS", "1", e.words[i]});
  }
}

// Valkey, and Redis before 8.2, have only these operations.
bool AddBitOperation(const KeyEffect& e, ChangeText* out) {
  const std::string_view name = e.words[0];
  if (name != "AND" && name != "OR" && name != "XOR" && name != "NOT") return false;
  out->Add(e.db, {"BITOP", name, e.key}, e.words.subspan(1));
  return true;
}

bool AddModuleCommands(const KeyEffect& e, const Dialect& dialect, ChangeText* out) {
  const storage::EffectRow& row = storage::RowOf(e.verb);
  const std::string_view before = e.before == nullptr ? std::string_view() : storage::ModuleEntry::BytesOf(*e.before);
  const auto add = [&](std::string_view command, storage::ModuleWords words) {
    out->Add(e.db, {command, e.key}, words);
  };
  const storage::ModuleType& type = storage::ModuleOf(row.module).type();
  return type.ToCommands(storage::ModuleEffectIndex(row), e.words, before, dialect.valkey, add);
}

}  // namespace

int VersionNeededBy(Verb verb) {
  switch (verb) {
    case Verb::kHashSetKeep:
    case Verb::kHashPexpireAt:
      return storage::kRdbVersionOfTimedFields;
    case Verb::kProducersSet:
    case Verb::kProducersRecord:
      return storage::kRdbVersionOfProducers;
    case Verb::kGroupRelease:
      return storage::kRdbVersionOfReleasedEntries;
    default:
      return storage::kRdbVersion;
  }
}

bool IsStreamEffect(Verb verb) { return verb >= Verb::kStreamAdd && verb <= Verb::kProducersExpire; }

bool AddCommands(const KeyEffect& e, const Dialect& dialect, ChangeText* out) {
  switch (e.verb) {
    case Verb::kListInsert:
      return AddListInsert(e, out);
    case Verb::kHashSetKeep:
      AddHashSetKeep(e, out);
      return true;
    case Verb::kHashPexpireAt:
      out->Add(e.db, {"HPEXPIREAT", e.key, e.words[0], "FIELDS", std::to_string(e.words.size() - 1)},
               e.words.subspan(1));
      return true;
    case Verb::kHashPersist:
      if (dialect.version < storage::kRdbVersionOfTimedFields) return true;  // no field has a TTL
      out->Add(e.db, {"HPERSIST", e.key, "FIELDS", std::to_string(e.words.size())}, e.words);
      return true;
    case Verb::kBitOperation:
      return AddBitOperation(e, out);
    case Verb::kSort:
      out->Add(e.db, {"SORT", e.words[0], "STORE", e.key}, e.words.subspan(1));
      return true;
    case Verb::kSortedSetUnion:
    case Verb::kSortedSetIntersection:
      if (e.words.back() == "COUNT") return false;  // only Redis 8.8 has this aggregate
      out->Add(e.db, {storage::RowOf(e.verb).name, e.key}, e.words);
      return true;
    case Verb::kCopy: {
      const uint32_t to = storage::DatabaseNumber(static_cast<uint32_t>(NumberInEffect(e.words[2])));
      out->NoteDatabase(to);
      out->Add(e.db, {"COPY", e.key, e.words[0], e.words[1], std::to_string(to)}, e.words.subspan(3));
      return true;
    }
    case Verb::kMove:
      out->NoteDatabase(static_cast<uint32_t>(NumberInEffect(e.words[0])));
      [[fallthrough]];
    case Verb::kSet:
    case Verb::kAppend:
    case Verb::kSetRange:
    case Verb::kDel:
    case Verb::kPexpireAt:
    case Verb::kPersist:
    case Verb::kRename:
    case Verb::kHashSet:
    case Verb::kHashDel:
    case Verb::kSetAdd:
    case Verb::kSetRemove:
    case Verb::kListPushLeft:
    case Verb::kListPushRight:
    case Verb::kListPopLeft:
    case Verb::kListPopRight:
    case Verb::kListSet:
    case Verb::kListRemove:
    case Verb::kListTrim:
    case Verb::kSortedSetAdd:
    case Verb::kSortedSetRemove:
    case Verb::kSortedSetRemoveRange:
    case Verb::kSetUnion:
    case Verb::kSetIntersection:
    case Verb::kSetDifference:
    case Verb::kSortedSetDifference:
    case Verb::kSortedSetRange:
    case Verb::kHllUnion:
      out->Add(e.db, {storage::RowOf(e.verb).name, e.key}, e.words);
      return true;
    default:
      if (storage::RowOf(e.verb).module_effect != nullptr) return AddModuleCommands(e, dialect, out);
      return IsStreamEffect(e.verb) && AddStreamCommands(e, dialect, out);
  }
}

}  // namespace skein::node

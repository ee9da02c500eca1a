#include "storage/rdb/value_writer.h"

#include <bit>

#include "glog/logging.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/rdb/block_writer.h"
#include "storage/rdb/format.h"
#include "storage/rdb/module_value.h"
#include "storage/rdb/quicklist_writer.h"
#include "storage/rdb/stream_writer.h"

namespace skein::storage {
namespace {

void WriteLongString(const Entry& entry, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  const size_t size = entry.string_size();
  const auto parts = [&](absl::FunctionRef<void(std::string_view)> part) { entry.ForEachPart(0, size, part); };
  writer->String(size, parts, luck);
  pause();
}

// Pairs after each other, which every version of Redis and Valkey reads and packs as it likes.
void WriteHash(const Hash& hash, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->Length(hash.size());
  hash.ForEach([&](const FieldValue& pair) {
    writer->String(pair.field, luck);
    writer->String(pair.value, luck);
    pause();
  });
}

// Members after each other, likewise.
void WriteSet(const Set& set, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->Length(set.size());
  set.ForEach([&](std::string_view member) {
    writer->String(member, luck);
    pause();
  });
}

// Elements after each other, likewise.
void WriteList(const List& list, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->Length(list.size());
  list.ForEach(0, list.size(), [&](const ListElement& element) {
    ListElement::Scratch scratch;
    writer->String(element.text(&scratch), luck);
    pause();
    return true;
  });
}

// Members with the eight bytes of their scores, likewise.
void WriteSortedSet(const SortedSet& set, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->Length(set.size());
  set.ForEach([&](const ScoredMember& member) {
    writer->String(member.member, luck);
    writer->Little(std::bit_cast<uint64_t>(member.score));
    pause();
  });
}

// As Redis 7.4: the first time at which a field goes, then before each field how much later it does, plus one, or 0.
void WriteTimedHash(const Hash& hash, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  const UnixMillis first = hash.NextExpiry();
  writer->Little(first);
  writer->Length(hash.size());
  hash.ForEach([&](const FieldValue& pair) {
    writer->Length(pair.expire_at == kNoExpiry ? 0 : static_cast<uint64_t>(pair.expire_at - first) + 1);
    writer->String(pair.field, luck);
    writer->String(pair.value, luck);
    pause();
  });
}

// As Valkey 9: behind each pair when it goes, -1 for never.
void WriteValkeyHash(const Hash& hash, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->Length(hash.size());
  hash.ForEach([&](const FieldValue& pair) {
    writer->String(pair.field, luck);
    writer->String(pair.value, luck);
    writer->Little(pair.expire_at);
    pause();
  });
}

}  // namespace

uint8_t ValueTypeOf(const RdbItem& item, bool valkey, bool active_times, bool blocks) {
  if (item.type == ValueType::kString) return rdb::kTypeString;
  CHECK(item.entry != nullptr);
  switch (item.type) {
    case ValueType::kHash:
      if (blocks && SuitsBlock(*item.entry)) return rdb::kTypeHashListpack;
      if (Hash(*item.entry).NextExpiry() == kNoExpiry) return rdb::kTypeHash;
      return valkey ? rdb::kTypeValkeyHashTimed : rdb::kTypeHashTimed;
    case ValueType::kList:
      return blocks && SuitsQuicklist(*item.entry) ? rdb::kTypeListQuicklist2 : rdb::kTypeList;
    case ValueType::kSet:
      return blocks && SuitsBlock(*item.entry) ? rdb::kTypeSetIntset : rdb::kTypeSet;
    case ValueType::kSortedSet:
      return blocks && SuitsBlock(*item.entry) ? rdb::kTypeSortedSetListpack : rdb::kTypeSortedSet;
    case ValueType::kStream:
      return StreamTypeOf(Stream(*item.entry), valkey, active_times);
    case ValueType::kModule:
      return rdb::kTypeModule;
    default:
      LOG(FATAL) << "a type that cannot be held";
  }
}

void WriteValue(const RdbItem& item, uint8_t type, bool short_backlen, CompressionLuck* luck, RdbWriter* writer,
                absl::FunctionRef<void()> pause) {
  if (item.type == ValueType::kString) return WriteLongString(*item.entry, luck, writer, pause);
  if (type == rdb::kTypeHashListpack || type == rdb::kTypeSetIntset || type == rdb::kTypeSortedSetListpack) {
    WriteBlock(*item.entry, luck, writer);
    return pause();
  }
  if (type == rdb::kTypeListQuicklist2) return WriteQuicklist(List(*item.entry), luck, writer, pause);
  if (item.type == ValueType::kList) return WriteList(List(*item.entry), luck, writer, pause);
  if (item.type == ValueType::kSet) return WriteSet(Set(*item.entry), luck, writer, pause);
  if (item.type == ValueType::kSortedSet) return WriteSortedSet(SortedSet(*item.entry), luck, writer, pause);
  if (item.type == ValueType::kStream)
    return WriteStream(Stream(*item.entry), type, short_backlen, luck, writer, pause);
  if (item.type == ValueType::kModule) return WriteModuleValue(*item.entry, luck, writer, pause);
  const Hash hash(*item.entry);
  if (type == rdb::kTypeHash) return WriteHash(hash, luck, writer, pause);
  if (type == rdb::kTypeValkeyHashTimed) return WriteValkeyHash(hash, luck, writer, pause);
  WriteTimedHash(hash, luck, writer, pause);
}

}  // namespace skein::storage

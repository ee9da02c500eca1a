// For tests of RDB: files in memory, visitors that remember.
#ifndef SKEIN_STORAGE_RDB_RDB_TESTING_H_
#define SKEIN_STORAGE_RDB_RDB_TESTING_H_

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <iomanip>
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/base/file.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"
#include "storage/keyspace/value_type.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/decoder.h"

namespace skein::storage {

// A file that is only read. At most `piece` bytes a call, to see that the window asks again.
class BytesFile : public File {
 public:
  explicit BytesFile(std::string_view bytes, size_t piece = SIZE_MAX) : bytes_(bytes), piece_(piece) {}

  absl::StatusOr<size_t> ReadAt(uint64_t offset, char* out, size_t size) override {
    if (offset >= bytes_.size()) return size_t{0};
    const size_t n = std::min({size, piece_, bytes_.size() - static_cast<size_t>(offset)});
    std::memcpy(out, bytes_.data() + offset, n);
    return n;
  }
  absl::Status WriteAt(uint64_t, const std::vector<iovec>&) override { return absl::UnimplementedError("read only"); }
  absl::Status Truncate(uint64_t) override { return absl::UnimplementedError("read only"); }
  absl::Status Sync() override { return absl::OkStatus(); }
  absl::StatusOr<uint64_t> Size() override { return bytes_.size(); }

 private:
  const std::string_view bytes_;
  const size_t piece_;
};

// "; group name at id read count, consumer active time: id@time*count". Seen times are left out: not all are logged.
inline std::string TextOf(const ConsumerGroup& group) {
  std::ostringstream text;
  text << "; group " << group.name() << " at " << StreamIdText(group.position().last_id).text() << " read "
       << group.position().entries_read;
  group.consumers().ForEach([&](const Consumer& consumer) {
    text << ", " << consumer.name.view() << " active " << consumer.times.active << ":";
    consumer.pending.ForEach([&](const PendingId& pending) {
      const Delivery& delivery = group.pending().Find(pending.id)->delivery;
      text << " " << StreamIdText(delivery.id).text() << "@" << delivery.time << "*" << delivery.count;
    });
  });
  group.pending().ForEach([&text](const PendingEntry& entry) {
    if (entry.released()) text << ", released " << StreamIdText(entry.key()).text() << "*" << entry.delivery.count;
  });
  return text.str();
}

// "; producers seconds messages added duplicates, producer: message@id".
inline std::string TextOf(const StreamProducers& producers) {
  const ProducerSettings& s = producers.settings();
  std::ostringstream text;
  text << "; producers " << s.limits.seconds << " " << s.limits.messages << " " << s.added << " " << s.duplicates;
  producers.all().ForEach([&text](const Producer& producer) {
    text << ", " << producer.name() << ":";
    producer.ForEach(
        [&text](std::string_view name, StreamId id) { text << " " << name << "@" << StreamIdText(id).text(); });
  });
  return text.str();
}

// "<id f=v f=v, id f=v; last id, deleted id, added count>", with the groups and producers before the ">".
inline std::string TextOf(const Stream& stream) {
  std::string text;
  stream.ForEach(0, stream.size(), [&](const StreamEntry& entry) {
    text.append(text.empty() ? "" : ", ").append(StreamIdText(entry.id()).text());
    entry.ForEachPair(
        [&](std::string_view f, std::string_view v) { text.append(" ").append(f).append("=").append(v); });
  });
  text.append("; last ").append(StreamIdText(stream.counters().last_id).text());
  text.append(", deleted ").append(StreamIdText(stream.counters().max_deleted_id).text());
  text.append(", added ").append(std::to_string(stream.counters().entries_added));
  stream.groups().ForEach([&text](const ConsumerGroup& group) { text += TextOf(group); });
  if (const StreamProducers* const producers = stream.producers(); producers != nullptr && !producers->pristine()) {
    text += TextOf(*producers);
  }
  return "<" + text + ">";
}

// The string, the fields of a hash as "{f=v, f=v @time}", the members of a set as "[m, m]", the elements of a list as
// "(e, e)", or the members of a sorted set, in their order, as "(m=score, m=score)". A module value is a digest.
inline std::string TextOf(const RdbItem& item) {
  IntText scratch;
  if (item.type == ValueType::kString) return std::string(StringOf(item, &scratch));
  if (item.type == ValueType::kStream) return TextOf(Stream(*item.entry));
  if (item.type == ValueType::kModule) return std::to_string(RowOf(item.type).digest(*item.entry, 0).low);
  if (item.type == ValueType::kList) {
    std::string text;
    const List list(*item.entry);
    list.ForEach(0, list.size(), [&](const ListElement& element) {
      ListElement::Scratch digits;
      text.append(text.empty() ? "(" : ", ").append(element.text(&digits));
      return true;
    });
    return text + ")";
  }
  if (item.type == ValueType::kSortedSet) {
    std::string members;
    SortedSet(*item.entry).ForEach([&](const ScoredMember& m) {
      std::ostringstream text;
      text << (members.empty() ? "" : ", ") << m.member << '=' << std::setprecision(17) << m.score;
      members += text.str();
    });
    return "(" + members + ")";
  }
  std::vector<std::string> fields;
  const bool is_set = item.type == ValueType::kSet;
  if (is_set) {
    Set(*item.entry).ForEach([&](std::string_view member) { fields.emplace_back(member); });
  } else {
    Hash(*item.entry).ForEach([&](const FieldValue& pair) {
      std::string& field = fields.emplace_back(pair.field);
      field.append("=").append(pair.value);
      if (pair.expire_at != kNoExpiry) field.append(" @").append(std::to_string(pair.expire_at));
    });
  }
  std::sort(fields.begin(), fields.end());
  std::string text;
  for (const std::string& field : fields) text.append(text.empty() ? "" : ", ").append(field);
  return is_set ? "[" + text + "]" : "{" + text + "}";
}

// Everything that was delivered.
struct Remembered : RdbVisitor {
  struct Item {
    uint32_t db;
    std::string key;
    std::string value;
    UnixMillis expire_at;
    uint32_t use;  // idle seconds or frequency
    bool operator==(const Item&) const = default;
  };
  absl::Status OnAux(std::string_view name, std::string_view value) override {
    aux.emplace(name, value);
    return absl::OkStatus();
  }
  absl::Status OnDefinitions(const StoredDefinitions& definitions) override {
    for (const auto& [name, source] : definitions.libraries) libraries.push_back(*source);
    for (const auto& [name, index] : definitions.indexes) indexes.push_back(*index);
    return absl::OkStatus();
  }
  absl::Status OnSizeHint(uint32_t db, uint64_t keys, uint64_t expiring) override {
    hints.emplace_back(db, keys, expiring);
    return absl::OkStatus();
  }
  absl::Status OnItem(const RdbItem& item) override {
    items.push_back({item.db, std::string(item.key), TextOf(item), item.expire_at, item.use.value});
    return absl::OkStatus();
  }
  absl::Status OnSkipped(const RdbUnsupported& unsupported) override {
    skipped.push_back(unsupported.Describe());
    return absl::OkStatus();
  }
  // The value of a key of database 0, CHECKed by the caller to be what it wants.
  const Item* Find(std::string_view key, uint32_t db = 0) const {
    const auto at = std::find_if(items.begin(), items.end(), [&](const Item& i) { return i.db == db && i.key == key; });
    return at == items.end() ? nullptr : &*at;
  }

  std::multimap<std::string, std::string> aux;
  std::vector<std::tuple<uint32_t, uint64_t, uint64_t>> hints;
  std::vector<std::string> libraries, skipped;
  std::vector<IndexDefinition> indexes;
  std::vector<Item> items;
};

inline absl::StatusOr<RdbInfo> ReadBytes(std::string_view bytes, Remembered* seen,
                                         const RdbDecoderOptions& options = {}, uint64_t offset = 0) {
  BytesFile file(bytes);
  return ReadRdb(&file, "dump.rdb", offset, options, seen);
}

// A value, written by hand, as a payload of DUMP.
inline std::string Payload(std::string_view value, uint16_t version) {
  std::string payload(value);
  payload.append(reinterpret_cast<const char*>(&version), sizeof(version));
  const uint64_t crc = RdbCrc64(0, payload);
  return payload.append(reinterpret_cast<const char*>(&crc), sizeof(crc));
}

inline std::string MessageOf(const absl::Status& status) { return std::string(status.message()); }

inline std::string Fixture(const std::string& name) {
  std::ifstream in("storage/rdb/testdata/" + name, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_RDB_TESTING_H_

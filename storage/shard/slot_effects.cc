#include "storage/shard/slot_effects.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/address_space.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"
#include "storage/log/effect_text.h"
#include "storage/log/record.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/decimal.h"
#include "storage/shard/group_text.h"
#include "storage/shard/module_rows.h"
#include "storage/shard/string_runs.h"

namespace skein::storage {
namespace {

constexpr size_t kLargeValueBytes = size_t{256} << 10;
constexpr size_t kExportPartBytes = size_t{64} << 10;

void AsOneEffect(const RdbItem& item, EmitEffect sink) {
  const Decimal time(item.expire_at == kNoExpiry ? 0 : item.expire_at);
  if (item.type != ValueType::kString) {
    const std::string payload = EncodeDumpPayload(item, {.effort = kCompressQuickly, .backlen = Backlen::kLong});
    return sink(Verb::kRestore, std::array<std::string_view, 3>{item.key, time.text(), payload}, {});
  }
  IntText scratch;
  const std::string_view words[] = {item.key, StringOf(item, &scratch), "PXAT", time.text()};
  sink(Verb::kSet, {words, item.expire_at == kNoExpiry ? 2u : 4u}, {});
}

bool IsLarge(const RdbItem& item) {
  constexpr uint64_t kMostGroupItems = 1000;
  if (item.type == ValueType::kString) {
    if (item.entry == nullptr) return item.string.size() > kLargeValueBytes;
    return item.entry->string_size() > std::min<size_t>(kLargeValueBytes, 2 * item.entry->memory_usage());
  }
  if (item.type != ValueType::kStream) return item.entry->memory_usage() > kLargeValueBytes;
  const Stream stream(*item.entry);
  uint64_t items = 0;
  stream.groups().ForEach(
      [&items](const ConsumerGroup& group) { items += 1 + group.consumers().size() + group.pending().size(); });
  return stream.packed_bytes() > kLargeValueBytes || items > kMostGroupItems;
}

// The key with its expiry and its producers, and a stream that never had an entry or a group.
void AsEmptyStream(RdbItem item, EmitEffect sink) {
  const Stream stream(*item.entry);
  const EntryPtr empty(EntryOps::CopyAs(item.entry, {}));
  stream.groups().ForEach(
      [&empty](const ConsumerGroup& group) { EntryOps::Free(StreamOps::RemoveGroup(empty.get(), group.name())); });
  if (stream.size() > 0) EntryPtr(StreamOps::RemoveOldest(empty.get(), stream.size())).reset();
  StreamOps::SetCounters(empty.get(), {});
  item.entry = empty.get();
  AsOneEffect(item, sink);
}

// Turns a value into many small effects.
class ValueSplitter {
 public:
  ValueSplitter(const RdbItem& item, EmitEffect sink) : item_(item), sink_(sink) {}

  // The key must not exist, except that a stream without entries must already have been created.
  void WriteContents() {
    if (item_.type == ValueType::kString) AsString();
    if (item_.type == ValueType::kHash) AsHash();
    if (item_.type == ValueType::kList) AsList();
    if (item_.type == ValueType::kSet) AsSet();
    if (item_.type == ValueType::kSortedSet) AsSortedSet();
    if (item_.type == ValueType::kStream) AsStream();
    if (item_.type == ValueType::kModule) AsModule();
  }

  void WriteProducers(const StreamProducers& producers) {
    const ProducerSettings& settings = producers.settings();
    const uint64_t added = settings.added - producers.messages();  // each XIDMPADD counts its message again
    Write(Verb::kProducersSet,
          std::array<std::string_view, 5>{item_.key, std::to_string(settings.limits.seconds),
                                          std::to_string(settings.limits.messages), std::to_string(added),
                                          std::to_string(settings.duplicates)});
    producers.all().ForEach([&](const Producer& producer) {
      producer.ForEach([&](std::string_view name, StreamId id) {
        Write(Verb::kProducersRecord, std::array{item_.key, producer.name(), name, StreamIdText(id).text()});
      });
    });
  }

  void WriteExpiry() {
    if (item_.expire_at != kNoExpiry) Write(Verb::kPexpireAt, std::array{item_.key, Decimal(item_.expire_at).text()});
  }

 private:
  static constexpr size_t kBatchBytes = size_t{16} << 10, kBatchWords = 1024;

  void Write(Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest = {}) { sink_(verb, words, rest); }

  // Adds an element to the batch, whose elements become one effect. Flush ends the last batch.
  void Add(Verb verb, std::initializer_list<std::string_view> element) {
    size_t bytes = 0;
    for (const std::string_view word : element) bytes += word.size();
    if (bytes > kBatchBytes - batch_bytes_ || batch_.size() >= kBatchWords) Flush(verb);
    if (bytes > kBatchBytes) return Write(verb, {&item_.key, 1}, {element.begin(), element.size()});
    for (const std::string_view word : element) {
      char* const at = batch_text_.data() + batch_bytes_;
      std::ranges::copy(word, at);
      batch_.emplace_back(at, word.size());
      batch_bytes_ += word.size();
    }
  }

  void Flush(Verb verb) {
    if (!batch_.empty()) Write(verb, {&item_.key, 1}, batch_);
    batch_.clear();
    batch_bytes_ = 0;
  }

  // Leaves out long runs of zeros.
  void AsString() {
    size_t read = 0, written = 0;
    const auto write = [&](size_t offset, std::string_view bytes) {
      if (offset == written) {
        Write(Verb::kAppend, std::array{item_.key, bytes});
      } else {
        Write(Verb::kSetRange, std::array{item_.key, Decimal(static_cast<int64_t>(offset)).text(), bytes});
      }
      written = offset + bytes.size();
    };
    const auto add = [&](std::string_view text) {
      for (size_t at = 0; at < text.size(); at += kExportPartBytes) {
        const std::string_view part = text.substr(at, kExportPartBytes);
        if (const auto sparse = SparseRuns(part, item_.key.size())) {
          for (const StringRun& run : *sparse) write(read + run.offset, run.bytes);
        } else {
          write(read, part);
        }
        read += part.size();
      }
    };
    item_.entry != nullptr ? item_.entry->ForEachPart(0, item_.entry->string_size(), add) : add(item_.string);
    if (written < read) write(read - 1, kZeroByte);
  }

  void AsModule() {
    const Entry& entry = *item_.entry;
    ModuleEntry::TypeOf(entry).Rebuild(ModuleEntry::BytesOf(entry), [&](size_t effect, ModuleWords words) {
      Write(ModuleVerb(ModuleEntry::IdOf(entry), effect), {&item_.key, 1}, words);
    });
  }

  void AsHash() {
    const Hash hash(*item_.entry);
    hash.ForEach([this](const FieldValue& pair) { Add(Verb::kHashSet, {pair.field, pair.value}); });
    Flush(Verb::kHashSet);
    if (hash.NextExpiry() == kNoExpiry) return;
    hash.ForEach([this](const FieldValue& pair) {
      if (pair.expire_at != kNoExpiry)
        Write(Verb::kHashPexpireAt, std::array{item_.key, Decimal(pair.expire_at).text(), pair.field});
    });
  }

  void AsList() {
    const List list(*item_.entry);
    list.ForEach(0, list.size(), [this](const ListElement& element) {
      ListElement::Scratch scratch;
      Add(Verb::kListPushRight, {element.text(&scratch)});
      return true;
    });
    Flush(Verb::kListPushRight);
  }

  void AsSet() {
    Set(*item_.entry).ForEach([this](std::string_view member) { Add(Verb::kSetAdd, {member}); });
    Flush(Verb::kSetAdd);
  }

  void AsSortedSet() {
    SortedSet(*item_.entry).ForEach([this](const ScoredMember& member) {
      Add(Verb::kSortedSetAdd, {Decimal::OfScore(member.score).text(), member.member});
    });
    Flush(Verb::kSortedSetAdd);
  }

  void AsStream() {
    const Stream stream(*item_.entry);
    std::vector<std::string_view> pairs;
    std::string numbers;
    stream.ForEach(0, stream.size(), [&](const StreamEntry& entry) {
      pairs.clear();
      entry.AppendWords(&pairs, &numbers);
      Write(Verb::kStreamAdd, std::array{item_.key, StreamIdText(entry.id()).text()}, pairs);
    });
    const StreamCounters& counters = stream.counters();
    Write(Verb::kStreamSetCounters,
          std::array<std::string_view, 6>{item_.key, StreamIdText(counters.last_id).text(), "ENTRIESADDED",
                                          std::to_string(counters.entries_added), "MAXDELETEDID",
                                          StreamIdText(counters.max_deleted_id).text()});
    const auto write = [this](Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest = {}) {
      Write(verb, words, rest);
    };
    stream.groups().ForEach([&](const ConsumerGroup& group) { ForEachGroupEffect(item_.key, group, write); });
  }

  const RdbItem& item_;
  const EmitEffect sink_;
  std::string batch_text_ = std::string(kBatchBytes, '\0');
  size_t batch_bytes_ = 0;
  std::vector<std::string_view> batch_;  // views of batch_text_
};

}  // namespace

void ForEachPlainEffect(const RdbItem& item, EmitEffect sink) {
  if (item.type == ValueType::kString) return AsOneEffect(item, sink);
  const bool is_stream = item.type == ValueType::kStream;
  if (is_stream && Stream(*item.entry).size() == 0) {
    // Only adding an entry creates a stream.
    sink(Verb::kStreamAdd, std::array<std::string_view, 4>{item.key, "0-1", "", ""}, {});
    sink(Verb::kStreamTrim, std::array<std::string_view, 3>{item.key, "MAXLEN", "0"}, {});
  }
  ValueSplitter splitter(item, sink);
  splitter.WriteContents();
  if (const StreamProducers* const producers = is_stream ? Stream(*item.entry).producers() : nullptr)
    splitter.WriteProducers(*producers);
  splitter.WriteExpiry();
}

void WriteEffect(Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest, std::string* out) {
  const LoggedEffect effect(RowOf(verb).name, {}, words, rest, 0);
  const size_t before = out->size();
  out->resize(before + EffectBound(effect));
  out->resize(static_cast<size_t>(PutEffect(out->data() + before, effect) - out->data()));
}

void WriteSelect(uint32_t db, std::string* out) { AppendResp({"SELECT", Decimal(db).text()}, out); }

absl::Status CheckEffectMemory(LoggedEffect::Words words, LoggedEffect::Words rest, size_t copies) {
  if (!IsAddressSpaceLimited()) return absl::OkStatus();
  size_t bytes = 0;
  for (const LoggedEffect::Words part : {words, rest}) {
    for (const std::string_view word : part) bytes += copies * word.size();
  }
  return bytes < kLargeAllocation ? absl::OkStatus() : CheckAllocation(bytes);
}

absl::Status WriteKey(const RdbItem& item, std::string* out, absl::FunctionRef<void()> send) {
  using Arguments = LoggedEffect::Words;
  const auto write = [out](Verb verb, Arguments words, Arguments rest) { WriteEffect(verb, words, rest, out); };
  if (!IsLarge(item)) {
    AsOneEffect(item, write);
    return absl::OkStatus();
  }
  // The target and its replicas buffer, log and apply each effect as a whole, so one large effect would pause them and
  // cost several copies of the value.
  absl::Status status;
  size_t part_begin = 0;  // in *out, of what has been written since the last `send`
  const auto write_in_parts = [&](Verb verb, Arguments words, Arguments rest) {
    if (status.ok()) status = CheckEffectMemory(words, rest, /*copies=*/3);  // the output may double afterwards
    if (!status.ok()) return;
    if (out->size() >= part_begin + kExportPartBytes) {
      if (item.db != 0) WriteSelect(0, out);
      send();
      part_begin = out->size();
      if (item.db != 0) WriteSelect(item.db, out);
    }
    write(verb, words, rest);
  };
  const bool is_stream = item.type == ValueType::kStream;
  is_stream ? AsEmptyStream(item, write) : write_in_parts(Verb::kDel, {&item.key, 1}, {});
  ValueSplitter splitter(item, write_in_parts);
  splitter.WriteContents();
  if (!is_stream) splitter.WriteExpiry();
  return status;
}

}  // namespace skein::storage

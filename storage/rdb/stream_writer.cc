#include "storage/rdb/stream_writer.h"

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "storage/rdb/format.h"
#include "storage/rdb/listpack_builder.h"

namespace skein::storage {
namespace {

// The defaults of Redis, which keeps nodes as it finds them. A larger entry has a node of its own.
constexpr size_t kNodeEntries = 100;
constexpr size_t kNodeBytes = 4096;

using Node = std::span<const StreamEntry>;

void ForEachNode(const Stream& stream, absl::FunctionRef<void(Node)> fn) {
  std::vector<StreamEntry> node;
  size_t bytes = 0;
  stream.ForEach(0, stream.size(), [&](const StreamEntry& entry) {
    const size_t more = entry.bytes();
    if (node.size() == kNodeEntries || (!node.empty() && bytes + more > kNodeBytes)) {
      fn(node);
      node.clear();
      bytes = 0;
    }
    node.push_back(entry);
    bytes += more;
  });
  if (!node.empty()) fn(node);
}

void PackEntry(const StreamEntry& entry, StreamId base, std::span<const std::string_view> fields,
               ListpackBuilder* list) {
  const uint64_t pairs = entry.words() / 2;
  bool common = pairs == fields.size();
  size_t at = 0;
  entry.ForEachPair([&](std::string_view field, std::string_view) { common = common && field == fields[at++]; });
  list->Number(common ? rdb::kStreamCommonFields : 0);
  list->Number(entry.id().ms - base.ms);
  list->Number(entry.id().sequence - base.sequence);
  if (!common) list->Number(pairs);
  entry.ForEachPair([&](std::string_view field, std::string_view value) {
    if (!common) list->Text(field);
    list->Text(value);
  });
  list->Number(rdb::StreamEntryElements(pairs, common));
}

void WriteNode(Node node, bool short_backlen, CompressionLuck* luck, RdbWriter* writer) {
  const StreamId base = node.front().id();
  char key[2 * sizeof(uint64_t)];
  PutLittle(PutLittle(key, __builtin_bswap64(base.ms)), __builtin_bswap64(base.sequence));
  writer->String({key, sizeof(key)}, nullptr);
  std::vector<std::string_view> fields;
  node.front().ForEachPair([&](std::string_view field, std::string_view) { fields.push_back(field); });
  ListpackBuilder list(short_backlen);
  list.Number(node.size());
  list.Number(0);  // deleted entries
  list.Number(fields.size());
  for (const std::string_view field : fields) list.Text(field);
  list.Number(0);
  for (const StreamEntry& entry : node) PackEntry(entry, base, fields, &list);
  list.Write(luck, writer);
}

void WriteRawId(StreamId id, RdbWriter* writer) {
  writer->Little(__builtin_bswap64(id.ms));
  writer->Little(__builtin_bswap64(id.sequence));
}

void WriteGroup(const ConsumerGroup& group, uint8_t type, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->String(group.name(), nullptr);
  writer->Length(group.position().last_id.ms);
  writer->Length(group.position().last_id.sequence);
  writer->Length(static_cast<uint64_t>(group.position().entries_read));
  writer->Length(group.pending().size());
  group.pending().ForEach([&](const PendingEntry& entry) {
    WriteRawId(entry.delivery.id, writer);
    writer->Little(entry.delivery.time);
    writer->Length(entry.delivery.count);
    pause();
  });
  writer->Length(group.consumers().size());
  group.consumers().ForEach([&](const Consumer& consumer) {
    writer->String(consumer.name.view(), nullptr);
    writer->Little(consumer.times.seen);
    if (type >= rdb::kTypeStream3) writer->Little(consumer.times.active);
    writer->Length(consumer.pending.size());
    consumer.pending.ForEach([&](const PendingId& pending) {
      WriteRawId(pending.id, writer);
      pause();
    });
    pause();
  });
  if (type >= rdb::kTypeStream5) {
    writer->Length(group.released().size());
    group.released().ForEach([&](const PendingId& pending) {
      WriteRawId(pending.id, writer);
      pause();
    });
  }
  pause();
}

void WriteProducers(const StreamProducers& producers, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  writer->Length(producers.settings().limits.seconds);
  writer->Length(producers.settings().limits.messages);
  writer->Length(producers.all().size());
  producers.all().ForEach([&](const Producer& producer) {
    writer->String(producer.name(), nullptr);
    writer->Length(producer.size());
    producer.ForEach([&](std::string_view name, StreamId id) {
      writer->String(name, nullptr);
      writer->Length(id.ms);
      writer->Length(id.sequence);
      pause();
    });
  });
  writer->Length(producers.settings().added);
  writer->Length(producers.settings().duplicates);
}

}  // namespace

uint8_t StreamTypeOf(const Stream& stream, bool valkey, bool active_times) {
  bool released = false, differs = false;
  stream.groups().ForEach([&](const ConsumerGroup& group) {
    released |= !group.released().empty();
    // Readers of the oldest type take the seen time for the active time.
    group.consumers().ForEach([&differs](const Consumer& one) { differs |= one.times.active != one.times.seen; });
  });
  if (released) return rdb::kTypeStream5;
  if (!valkey && stream.producers() != nullptr && !stream.producers()->pristine()) return rdb::kTypeStream4;
  return active_times && differs ? rdb::kTypeStream3 : rdb::kTypeStream2;
}

bool HasAmbiguousBacklen(const Stream& stream) {
  const auto is_ambiguous = [](std::string_view text) {
    const size_t size = ListpackBuilder::kLongTextHead + text.size();
    return rdb::ListpackBackLength(size, /*short_form=*/true) != rdb::ListpackBackLength(size, /*short_form=*/false);
  };
  bool found = false;
  stream.ForEach(0, stream.size(), [&](const StreamEntry& entry) {
    entry.ForEachPair(
        [&](std::string_view field, std::string_view value) { found |= is_ambiguous(field) || is_ambiguous(value); });
  });
  return found;
}

void WriteStream(const Stream& stream, uint8_t type, bool short_backlen, CompressionLuck* luck, RdbWriter* writer,
                 absl::FunctionRef<void()> pause) {
  uint64_t nodes = 0;
  ForEachNode(stream, [&nodes](Node) { ++nodes; });
  writer->Length(nodes);
  ForEachNode(stream, [&](Node node) {
    WriteNode(node, short_backlen, luck, writer);
    pause();
  });
  writer->Length(stream.size());
  for (const StreamId id : {stream.counters().last_id, stream.lowest_id(), stream.counters().max_deleted_id}) {
    writer->Length(id.ms);
    writer->Length(id.sequence);
  }
  writer->Length(stream.counters().entries_added);
  writer->Length(stream.groups().size());
  stream.groups().ForEach([&](const ConsumerGroup& group) { WriteGroup(group, type, writer, pause); });
  if (type < rdb::kTypeStream4) return;
  WriteProducers(stream.producers() != nullptr ? *stream.producers() : StreamProducers(), writer, pause);
}

}  // namespace skein::storage

#include "storage/rdb/stream_writer.h"

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "storage/base/copy_once.h"
#include "storage/rdb/format.h"

namespace skein::storage {
namespace {

// The defaults of Redis, which keeps nodes as it finds them. A larger entry has a node of its own.
constexpr size_t kNodeEntries = 100;
constexpr size_t kNodeBytes = 4096;

using Node = std::span<const StreamEntry>;

class ListpackBuilder {
 public:
  explicit ListpackBuilder(bool short_backlen) : short_backlen_(short_backlen) { bytes_.reserve(2 * kNodeBytes); }

  // Differences of ids wrap around: the upper half of the range is read as negative.
  void Number(uint64_t bits) {
    const size_t begin = size();
    const auto number = static_cast<int64_t>(bits);
    if (bits < 0x80) {
      Little(bits, 1);
    } else if (number == static_cast<int16_t>(number)) {
      Tagged(0xf1, bits, 2);
    } else if (number == static_cast<int32_t>(number)) {
      Tagged(0xf3, bits, 4);
    } else {
      Tagged(0xf4, bits, 8);
    }
    EndElement(begin);
  }
  // A long text is not copied, and must stay valid until Write.
  void Text(std::string_view text) {
    const size_t begin = size();
    if (text.size() < 64) {
      Little(0x80 | text.size(), 1);
    } else if (text.size() < 4096) {
      Tagged(0xe0 | text.size() >> 8, text.size(), 1);
    } else {
      Tagged(0xf0, text.size(), 4);
    }
    if (text.size() < kLeastReleased) {
      bytes_.append(text);
    } else {
      references_.push_back({bytes_.size(), text});
      referenced_bytes_ += text.size();
    }
    EndElement(begin);
  }
  void Write(CompressionLuck* luck, RdbWriter* writer) {
    Little(0xff, 1);
    // The highest count tells readers to count for themselves.
    PutLittle(PutLittle(bytes_.data(), static_cast<uint32_t>(size())),
              static_cast<uint16_t>(std::min<size_t>(elements_, UINT16_MAX)));
    if (references_.empty()) return writer->String(bytes_, luck);
    const auto parts = [this](absl::FunctionRef<void(std::string_view)> part) {
      const std::string_view copied = bytes_;
      size_t at = 0;
      for (const auto& [offset, text] : references_) {
        part(copied.substr(at, offset - at));
        part(text);
        at = offset;
      }
      part(copied.substr(at));
    };
    writer->String(size(), parts, luck);
  }

 private:
  struct Reference {
    size_t offset;  // in bytes_, where the text belongs
    std::string_view text;
  };

  size_t size() const { return bytes_.size() + referenced_bytes_; }
  void Little(uint64_t number, size_t size) {
    for (; size > 0; --size, number >>= 8) bytes_.push_back(static_cast<char>(number));
  }
  void Tagged(uint64_t tag, uint64_t number, size_t size) {
    Little(tag, 1);
    Little(number, size);
  }
  // Its size follows, seven bits a byte, the highest first; all bytes but the first have the top bit set.
  void EndElement(size_t begin) {
    const size_t size = this->size() - begin;
    size_t left = rdb::ListpackBackLength(size, short_backlen_) - 1;
    Little(size >> (7 * left), 1);
    while (left-- > 0) Little(size >> (7 * left) | 0x80, 1);
    ++elements_;
  }

  const bool short_backlen_;
  std::string bytes_ = std::string(sizeof(uint32_t) + sizeof(uint16_t), '\0');
  std::vector<Reference> references_;
  size_t referenced_bytes_ = 0, elements_ = 0;
};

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

// Streams as the RDB format has them; storage/rdb/README.md describes the layout.
#include <algorithm>
#include <cstring>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/stream.h"
#include "storage/rdb/format.h"
#include "storage/rdb/packed_list.h"
#include "storage/rdb/type_readers.h"

namespace skein::storage {
namespace {

// A node names its common fields once, and every entry in memory may need a copy, so a small hostile node could fill
// the memory. Its entries may take so many times its size, which no node of up to so many entries reaches.
constexpr uint64_t kMostGrowth = 128;

// Appends the entries of one node to a stream.
class NodeReader {
 public:
  NodeReader(StreamId base, std::string_view listpack, Entry* stream)
      : base_(base),
        list_(PackedList::Kind::kListpack, listpack),
        stream_(stream),
        room_(listpack.size() * kMostGrowth) {}

  // False: it is damaged, or too_large().
  bool Read() {
    uint64_t fields;
    if (!Number(&live_) || !Number(&deleted_) || !Number(&fields)) return false;
    for (; fields > 0; --fields) {
      if (!Word(&common_)) return false;
    }
    if (!Expect(0)) return false;
    while (live_ > 0 || deleted_ > 0) {
      if (!ReadEntry()) return false;
    }
    return !Word(&entry_) && list_.whole();
  }
  bool too_large() const { return too_large_; }

 private:
  struct Words {
    std::vector<std::string_view> views;
    std::deque<std::string> numbers;  // which have no text in the listpack
  };

  // Negative numbers wrap around, as differences of ids need it.
  bool Number(uint64_t* number) {
    std::string_view text;
    int64_t value;
    if (!list_.Next(&text, &scratch_) || !ParseCanonicalInteger(text, &value)) return false;
    *number = static_cast<uint64_t>(value);
    return true;
  }
  bool Expect(uint64_t expected) {
    uint64_t number = 0;
    return Number(&number) && number == expected;
  }
  bool Word(Words* words) {
    std::string_view text;
    if (!list_.Next(&text, &scratch_)) return false;
    if (text.data() == scratch_.bytes) text = words->numbers.emplace_back(text);
    words->views.push_back(text);
    return true;
  }
  bool ReadPairs(bool common) {
    entry_.views.clear();
    entry_.numbers.clear();
    uint64_t pairs = common_.views.size();
    if (!common && !Number(&pairs)) return false;
    for (uint64_t i = 0; i < pairs; ++i) {
      if (common) {
        entry_.views.push_back(common_.views[i]);
      } else if (!Word(&entry_)) {
        return false;
      }
      if (!Word(&entry_)) return false;
    }
    return pairs > 0 && Expect(rdb::StreamEntryElements(pairs, common));
  }
  bool ReadEntry() {
    uint64_t flags, ms, sequence;
    if (!Number(&flags) || !Number(&ms) || !Number(&sequence)) return false;
    if (!ReadPairs((flags & rdb::kStreamCommonFields) != 0)) return false;
    const bool deleted = (flags & rdb::kStreamDeleted) != 0;
    uint64_t& left = deleted ? deleted_ : live_;
    if (left == 0) return false;
    --left;
    return deleted || Add({base_.ms + ms, base_.sequence + sequence});
  }
  bool Add(StreamId id) {
    if (id <= Stream(*stream_).counters().last_id) return false;
    uint64_t bytes = 0;
    for (const std::string_view word : entry_.views) bytes += word.size();
    too_large_ = bytes > room_ || !StreamEntry::Fits(entry_.views);
    if (too_large_) return false;
    room_ -= bytes;
    StreamOps::Add(stream_, id, entry_.views);
    return true;
  }

  const StreamId base_;
  PackedList list_;
  Entry* const stream_;
  uint64_t room_;
  bool too_large_ = false;
  uint64_t live_ = 0, deleted_ = 0;  // entries that are still to come
  Words common_, entry_;
  IntText scratch_;
};

bool ReadNodes(RdbReader* reader, Entry* stream) {
  uint64_t nodes;
  if (!reader->Length(&nodes)) return false;
  RdbScratch storage;
  for (; nodes > 0; --nodes) {
    std::string_view bytes;
    uint64_t base[2];
    if (!reader->String(&storage.text, &bytes)) return false;
    if (bytes.size() != sizeof(base)) return reader->Damaged("a node of a stream has no id");
    std::memcpy(base, bytes.data(), sizeof(base));
    if (!reader->String(&storage.text, &bytes)) return false;
    NodeReader node({__builtin_bswap64(base[0]), __builtin_bswap64(base[1])}, bytes, stream);
    if (node.Read()) continue;
    return node.too_large() ? reader->CannotHold("a stream with a node that is too large when it is unpacked")
                            : reader->Damaged("a node of a stream is damaged");
  }
  return true;
}

bool ReadId(RdbReader* reader, StreamId* id) { return reader->Length(&id->ms) && reader->Length(&id->sequence); }

bool ReadCounters(uint8_t form, RdbReader* reader, Entry* entry) {
  uint64_t size;
  StreamCounters counters;
  if (!reader->Length(&size) || !ReadId(reader, &counters.last_id)) return false;
  counters.entries_added = size;
  if (form != rdb::kTypeStream) {
    StreamId lowest;  // the entries tell it
    if (!ReadId(reader, &lowest) || !ReadId(reader, &counters.max_deleted_id)) return false;
    if (!reader->Length(&counters.entries_added)) return false;
  }
  const Stream stream(*entry);
  if (size != stream.size()) return reader->Damaged("the length of a stream is not the number of its entries");
  if (counters.last_id < stream.highest_id()) return reader->Damaged("a stream has an entry after its last ID");
  StreamOps::SetCounters(entry, counters);
  return true;
}

// Reads one consumer group. The file lists its pending entries first, and then the IDs that each consumer owns.
class GroupReader {
 public:
  GroupReader(uint8_t form, RdbReader* reader, Entry* entry) : form_(form), reader_(reader), entry_(entry) {}

  bool Read() {
    std::string_view name;
    if (!ReadName(&name)) return false;
    const Stream stream(*entry_);
    if (stream.groups().Find(name) != nullptr) return reader_->Damaged("a stream has two groups of the same name");
    ConsumerGroup group(name, {});
    GroupPosition position;
    if (!ReadPosition(stream, &position) || !ReadPending() || !ReadConsumers(&group) || !ReadReleased(&group))
      return false;
    if (group.pending().size() != deliveries_.size()) return reader_->Damaged("a pending entry has no consumer");
    group.set_position(position);
    StreamOps::AddGroup(entry_, std::move(group));
    return true;
  }

 private:
  auto InStream() const {
    return [this](StreamId id) { return Stream(*entry_).Has(id); };
  }
  bool ReadName(std::string_view* name) {
    if (!reader_->LastingString(&name_, name)) return false;
    if (!SharedName::Fits(*name)) return reader_->CannotHold("a stream with a group or consumer name of 4 GiB");
    return true;
  }
  bool ReadRawId(StreamId* id) {
    if (!reader_->Little(&id->ms) || !reader_->Little(&id->sequence)) return false;
    *id = {__builtin_bswap64(id->ms), __builtin_bswap64(id->sequence)};
    return true;
  }
  bool ReadPosition(const Stream& stream, GroupPosition* position) {
    if (!ReadId(reader_, &position->last_id)) return false;
    if (form_ == rdb::kTypeStream) {
      position->entries_read = stream.AddedUpTo(position->last_id);
      return true;
    }
    uint64_t read;
    if (!reader_->Length(&read)) return false;
    position->entries_read = std::max(static_cast<int64_t>(read), GroupPosition::kUnknown);
    return true;
  }
  bool ReadPending() {
    uint64_t count;
    if (!reader_->Length(&count)) return false;
    for (; count > 0; --count) {
      Delivery one;
      if (!ReadRawId(&one.id) || !reader_->Little(&one.time) || !reader_->Length(&one.count)) return false;
      if (!deliveries_.empty() && one.id <= deliveries_.back().id) {
        return reader_->Damaged("the pending entries of a group are out of order");
      }
      deliveries_.push_back(one);
    }
    return true;
  }
  bool ReadConsumers(ConsumerGroup* group) {
    uint64_t count;
    if (!reader_->Length(&count)) return false;
    for (; count > 0; --count) {
      if (!ReadConsumer(group)) return false;
    }
    return true;
  }
  bool ReadConsumer(ConsumerGroup* group) {
    std::string_view name;
    ConsumerTimes times;
    uint64_t count;
    if (!ReadName(&name) || !reader_->Little(&times.seen)) return false;
    times.active = times.seen;
    if ((form_ >= rdb::kTypeStream3 && !reader_->Little(&times.active)) || !reader_->Length(&count)) return false;
    if (!group->PutConsumer(name, times)) return reader_->Damaged("a group has two consumers of the same name");
    for (; count > 0; --count) {
      const Delivery* const delivery = ReadUnassigned(*group);
      if (delivery == nullptr) return false;
      group->PutConsumer(name, times, {delivery, 1}, InStream());
    }
    return true;
  }
  bool ReadReleased(ConsumerGroup* group) {
    uint64_t count = 0;
    if (form_ >= rdb::kTypeStream5 && !reader_->Length(&count)) return false;
    for (; count > 0; --count) {
      const Delivery* const delivery = ReadUnassigned(*group);
      if (delivery == nullptr) return false;
      group->Release(delivery->id, delivery->count, InStream());
    }
    return true;
  }
  // Reads the ID of a pending entry that the group does not have yet. Null on error.
  const Delivery* ReadUnassigned(const ConsumerGroup& group) {
    StreamId id;
    if (!ReadRawId(&id)) return nullptr;
    const auto at = std::ranges::lower_bound(deliveries_, id, {}, &Delivery::id);
    if (at != deliveries_.end() && at->id == id && group.pending().Find(id) == nullptr) return &*at;
    reader_->Damaged("a consumer has an entry that is not pending, or that has an owner already");
    return nullptr;
  }

  const uint8_t form_;
  RdbReader* const reader_;
  Entry* const entry_;
  std::string name_;
  std::deque<Delivery> deliveries_;  // by ID
};

bool ReadGroups(uint8_t form, RdbReader* reader, Entry* entry) {
  uint64_t groups;
  if (!reader->Length(&groups)) return false;
  for (; groups > 0; --groups) {
    if (!GroupReader(form, reader, entry).Read()) return false;
  }
  return true;
}

// A producer's or a message's.
bool ReadProducedName(RdbReader* reader, std::string* name) {
  std::string_view view;
  if (!reader->String(name, &view)) return false;
  if (view.data() != name->data()) name->assign(view);
  name->resize(view.size());
  return SharedName::Fits(*name) || reader->CannotHold("a stream with a producer or message name of 4 GiB");
}

bool ReadProducer(RdbReader* reader, StreamProducers* producers) {
  std::string producer, name;
  uint64_t messages;
  if (!ReadProducedName(reader, &producer) || !reader->Length(&messages)) return false;
  for (StreamId id; messages > 0; --messages) {
    if (!ReadProducedName(reader, &name) || !ReadId(reader, &id)) return false;
    producers->Record({producer, name}, id);
  }
  return true;
}

// Expired messages are kept, so that a replica has what its primary has.
bool ReadProducers(RdbReader* reader, Entry* entry) {
  ProducerSettings settings;
  uint64_t count;
  if (!reader->Length(&settings.limits.seconds) || !reader->Length(&settings.limits.messages)) return false;
  if (!settings.limits.valid()) return reader->Damaged("the limits of a stream's producers are out of range");
  StreamProducers producers;
  producers.set_settings(settings);
  if (!reader->Length(&count)) return false;
  for (; count > 0; --count) {
    if (!ReadProducer(reader, &producers)) return false;
  }
  if (!reader->Length(&settings.added) || !reader->Length(&settings.duplicates)) return false;
  producers.set_settings(settings);
  if (!producers.pristine()) StreamOps::OwnProducers(entry) = std::move(producers);
  return true;
}

}  // namespace

EntryPtr ReadStream(uint8_t form, RdbReader* reader) {
  EntryPtr entry(StreamOps::New({}, 0));
  const bool read = ReadNodes(reader, entry.get()) && ReadCounters(form, reader, entry.get()) &&
                    ReadGroups(form, reader, entry.get()) &&
                    (form < rdb::kTypeStream4 || ReadProducers(reader, entry.get()));
  return read ? std::move(entry) : nullptr;
}

}  // namespace skein::storage

#include "storage/shard/group_effects.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/effect_steps.h"

namespace skein::storage {
namespace {

// A group in the tables, if it exists.
class LocatedGroup {
 public:
  LocatedGroup(Keyspace& keyspace, const GroupRef& ref)
      : database_(keyspace.db(ref.db)), ref_(ref), at_(database_.Locate(ref.key)) {
    if (at_ && at_.entry()->type() == ValueType::kStream) group_ = Stream(*at_.entry()).groups().Find(ref.name);
  }

  explicit operator bool() const { return group_ != nullptr; }
  // Valid until Change.
  const ConsumerGroup* operator->() const { return group_; }
  Stream stream() const { return Stream(*at_.entry()); }
  // A ConsumerGroup::InStream.
  auto InStream() const {
    return [this](StreamId id) { return stream().Has(id); };
  }
  void Change(absl::FunctionRef<void(ConsumerGroup&)> change, std::span<const Delivery> deliveries = {}) {
    Edit([&](Entry* entry) { StreamOps::ChangeGroup(entry, ref_.name, change, deliveries); });
  }
  void Acknowledge(std::span<const StreamId> ids) {
    Edit([&](Entry* entry) { StreamOps::Acknowledge(entry, ref_.name, ids); });
  }

 private:
  template <typename F>
  void Edit(const F& edit) {
    database_.Edit(ref_.key, at_, [&](Entry* entry) {
      edit(entry);
      return entry;
    });
  }

  Database& database_;
  const GroupRef& ref_;
  const Table::Position at_;
  const ConsumerGroup* group_ = nullptr;
};

// IDs as the words of an effect.
class IdWords {
 public:
  explicit IdWords(std::span<const StreamId> ids) : texts_(ids.begin(), ids.end()) {
    for (const StreamIdText& text : texts_) words_.push_back(text.text());
  }
  std::span<const std::string_view> words() const { return words_; }

 private:
  const absl::InlinedVector<StreamIdText, 16> texts_;
  absl::InlinedVector<std::string_view, 16> words_;
};

}  // namespace

void GroupCreate(WriteContext& context, const GroupRef& ref, const GroupPosition& position) {
  Database& database = context.keyspace().db(ref.db);
  const Table::Position at = database.Locate(ref.key);
  if (at &&
      (!HasType(context, *at.entry(), ValueType::kStream) || Stream(*at.entry()).groups().Find(ref.name) != nullptr))
    return;
  if (!context.Append(
          ref.db, ref.key.slot, Verb::kGroupCreate, "xgroup-create",
          {ref.key.bytes, ref.name, StreamIdText(position.last_id).text(), Decimal(position.entries_read).text()})) {
    return;
  }
  const auto add = [&](Entry* entry) {
    StreamOps::AddGroup(entry, ConsumerGroup(ref.name, position));
    return entry;
  };
  if (at) {
    database.Edit(ref.key, at, add);
  } else {
    database.Insert(ref.key, add(StreamOps::New(ref.key.bytes, context.access().Next(nullptr))));
  }
  context.Announce(ref.db, ref.key, "xgroup-create", true);
}

void GroupSetPosition(WriteContext& context, const GroupRef& ref, const GroupPosition& position) {
  LocatedGroup group(context.keyspace(), ref);
  if (!group) return;
  if (!context.Append(
          ref.db, ref.key.slot, Verb::kGroupSetPosition, "xgroup-setid",
          {ref.key.bytes, ref.name, StreamIdText(position.last_id).text(), Decimal(position.entries_read).text()})) {
    return;
  }
  group.Change([&](ConsumerGroup& changed) { changed.set_position(position); });
  context.Announce(ref.db, ref.key, "xgroup-setid", true);
}

void GroupDestroy(WriteContext& context, const GroupRef& ref) {
  if (!LocatedGroup(context.keyspace(), ref)) return;
  if (!context.Append(ref.db, ref.key.slot, Verb::kGroupDestroy, "xgroup-destroy", {ref.key.bytes, ref.name})) return;
  context.keyspace().db(ref.db).Edit(ref.key, [&](Entry* entry) {
    context.keyspace().FreeLater(StreamOps::RemoveGroup(entry, ref.name));
    return entry;
  });
  context.Announce(ref.db, ref.key, "xgroup-destroy", true);
}

void GroupPutConsumer(WriteContext& context, const GroupRef& ref, std::string_view consumer, const ConsumerTimes& times,
                      std::span<const Delivery> deliveries) {
  LocatedGroup group(context.keyspace(), ref);
  if (!group) return;
  struct Texts {
    StreamIdText id;
    Decimal time, count;
  };
  absl::InlinedVector<Texts, 4> texts;
  absl::InlinedVector<std::string_view, 12> arguments;
  if (context.RecordsEffects()) {
    for (const Delivery& one : deliveries) {
      texts.push_back({StreamIdText(one.id), Decimal(one.time), Decimal(static_cast<int64_t>(one.count))});
    }
    for (const Texts& one : texts)
      arguments.insert(arguments.end(), {one.id.text(), one.time.text(), one.count.text()});
  }
  if (!context.Append(ref.db, ref.key.slot, Verb::kGroupPutConsumer, "",
                      {ref.key.bytes, ref.name, consumer, Decimal(times.seen).text(), Decimal(times.active).text()},
                      arguments)) {
    return;
  }
  bool created = false;
  bool earlier = std::ranges::any_of(deliveries, [&times](const Delivery& one) { return one.time < times.seen; });
  group.Change(
      [&](ConsumerGroup& changed) {
        const uint64_t before = changed.pending().size();
        created = changed.PutConsumer(consumer, times, deliveries, group.InStream());
        earlier |= changed.pending().size() > before;
      },
      deliveries);
  if (earlier) context.notifier().AnnounceClaimable(ref.db, ref.key);
  if (created) context.Announce(ref.db, ref.key, "xgroup-createconsumer", true);
}

void GroupDeleteConsumer(WriteContext& context, const GroupRef& ref, std::string_view consumer) {
  LocatedGroup group(context.keyspace(), ref);
  if (!group || group->consumers().Find(consumer) == nullptr) return;
  if (!context.Append(ref.db, ref.key.slot, Verb::kGroupDeleteConsumer, "xgroup-delconsumer",
                      {ref.key.bytes, ref.name, consumer})) {
    return;
  }
  group.Change([&](ConsumerGroup& changed) { changed.DeleteConsumer(consumer); });
  context.Announce(ref.db, ref.key, "xgroup-delconsumer", true);
}

void GroupRead(WriteContext& context, const GroupRef& ref, std::string_view consumer, UnixMillis time,
               const GroupPosition& position, std::span<const StreamId> ids) {
  LocatedGroup group(context.keyspace(), ref);
  if (!group) return;
  const bool appended =
      context.RecordsEffects()
          ? context.Append(ref.db, ref.key.slot, Verb::kGroupRead, "",
                           {ref.key.bytes, ref.name, consumer, Decimal(time).text(),
                            StreamIdText(position.last_id).text(), Decimal(position.entries_read).text()},
                           IdWords(ids).words())
          : context.Append(ref.db, ref.key.slot, Verb::kGroupRead, "", {});
  if (!appended) return;
  ConsumerTimes times{time, time};
  if (ids.empty()) {
    const Consumer* const known = group->consumers().Find(consumer);
    times.active = known == nullptr ? ConsumerTimes::kNever : known->times.active;
  }
  absl::InlinedVector<Delivery, 16> deliveries;
  for (const StreamId id : ids) deliveries.push_back({id, time, 1});
  bool created = false;
  group.Change(
      [&](ConsumerGroup& changed) {
        changed.set_position(position);
        created = changed.PutConsumer(consumer, times, deliveries, /*in_stream=*/[](StreamId) { return true; });
      },
      deliveries);
  if (created) context.Announce(ref.db, ref.key, "xgroup-createconsumer", true);
}

void GroupRelease(WriteContext& context, const GroupRef& ref, std::span<const Delivery> deliveries) {
  LocatedGroup group(context.keyspace(), ref);
  if (!group || deliveries.empty()) return;
  std::vector<std::pair<StreamIdText, Decimal>> texts;
  std::vector<std::string_view> arguments;
  if (context.RecordsEffects()) {
    for (const Delivery& one : deliveries) texts.emplace_back(one.id, static_cast<int64_t>(one.count));
    for (const auto& [id, count] : texts) arguments.insert(arguments.end(), {id.text(), count.text()});
  }
  if (!context.Append(ref.db, ref.key.slot, Verb::kGroupRelease, "", {ref.key.bytes, ref.name}, arguments)) return;
  group.Change(
      [&](ConsumerGroup& changed) {
        for (const Delivery& one : deliveries) changed.Release(one.id, one.count, group.InStream());
      },
      deliveries);
  context.notifier().AnnounceClaimable(ref.db, ref.key);
}

uint64_t GroupAcknowledge(WriteContext& context, const GroupRef& ref, std::span<const StreamId> ids) {
  LocatedGroup group(context.keyspace(), ref);
  if (!group) return 0;
  absl::InlinedVector<StreamId, 16> found;
  for (const StreamId id : ids) {
    if (group->pending().Find(id) != nullptr) found.push_back(id);
  }
  if (found.empty()) return 0;
  std::sort(found.begin(), found.end());
  found.erase(std::unique(found.begin(), found.end()), found.end());
  if (!context.Append(ref.db, ref.key.slot, Verb::kGroupAcknowledge, "", {ref.key.bytes, ref.name},
                      IdWords({found.data(), context.RecordsEffects() ? found.size() : 0}).words())) {
    return 0;
  }
  group.Acknowledge(found);
  return found.size();
}

void GroupAcknowledgeOldest(WriteContext& context, const GroupRef& ref, uint64_t count) {
  const LocatedGroup group(context.keyspace(), ref);
  if (!group || count == 0 || count > group.stream().size()) return;
  const StreamIdRange range = group.stream().RangeOf(0, count);
  if (group->pending().CountInStream(range) == 0) return;
  if (!context.Append(ref.db, ref.key.slot, Verb::kGroupAcknowledgeOldest, "",
                      {ref.key.bytes, ref.name, Decimal(static_cast<int64_t>(count)).text()})) {
    return;
  }
  context.keyspace().db(ref.db).Edit(ref.key, [&](Entry* entry) {
    if (Entry* const removed = StreamOps::AcknowledgeRange(entry, ref.name, range))
      context.keyspace().FreeLater(removed);
    return entry;
  });
}

bool SweepPendingEntries(WriteContext& context) {
  for (const uint32_t db : context.keyspace().database_ids()) {
    const Entry* const stream = context.keyspace().db(db).unswept_stream();
    if (stream == nullptr) continue;
    context.keyspace().db(db).Edit(Key(stream->key()), [](Entry* entry) {
      StreamOps::Sweep(entry);
      return entry;
    });
    return true;
  }
  return false;
}

void GroupsNotePending(WriteContext& context, uint32_t db, const Key& key, std::span<const StreamIdRange> ranges) {
  if (ranges.empty() || !context.slot_guard().Allows(SlotIn(db, key.slot))) return;
  context.keyspace().db(db).Edit(key, [&](Entry* entry) {
    for (const StreamIdRange& range : ranges) StreamOps::AddPendingRange(entry, range);
    return entry;
  });
}

void GroupTouchConsumer(WriteContext& context, const GroupRef& ref, std::string_view consumer, UnixMillis time) {
  LocatedGroup group(context.keyspace(), ref);
  const Consumer* const known = group ? group->consumers().Find(consumer) : nullptr;
  if (known == nullptr || known->times.seen == time) return;
  const ConsumerTimes times{time, known->times.active};
  group.Change([&](ConsumerGroup& changed) { changed.PutConsumer(consumer, times); });
}

}  // namespace skein::storage

#include "storage/keyspace/consumer_group.h"

#include <algorithm>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

namespace skein::storage {

void ConsumerGroup::ForEachOwner(absl::FunctionRef<void(const PendingIds&)> fn) const {
  consumers_.ForEach([fn](const Consumer& consumer) { fn(consumer.pending); });
  fn(released_);
}

bool ConsumerGroup::MergesOwners() const {
  // Searching an owner's list costs about as much as passing this many entries.
  constexpr uint64_t kOwnerCost = 8;
  return pending_.abandoned() > kOwnerCost * consumers_.size();
}

void ConsumerGroup::ForEachPending(StreamId from, UnixMillis latest, Visit fn) const {
  if (!MergesOwners()) return pending_.ForEachFrom(from, latest, fn);
  using Head = std::pair<StreamId, const SharedMap<PendingId>*>;  // the next ID of a part of a list
  const auto later = [](const Head& a, const Head& b) { return a.first > b.first; };
  std::priority_queue<Head, std::vector<Head>, decltype(later)> heads;
  const auto add_head = [&](const SharedMap<PendingId>& part, StreamId id) {
    if (const PendingId* const first = PendingIds::FirstFrom(part, id, latest)) heads.emplace(first->id, &part);
  };
  ForEachOwner([&](const PendingIds& ids) {
    add_head(ids.in_stream, from);
    add_head(ids.deleted, from);
  });
  while (!heads.empty()) {
    const auto [id, part] = heads.top();
    heads.pop();
    if (!fn(*pending_.Find(id))) return;
    if (const std::optional<StreamId> next = id.Next()) add_head(*part, *next);
  }
}

void ConsumerGroup::ForEachIdle(StreamId from, UnixMillis latest, Visit fn) const {
  if (!MergesOwners()) return pending_.ForEachInStreamByTime(from, latest, fn);
  std::vector<const SharedMap<PendingId>*> parts;
  ForEachOwner([&parts](const PendingIds& ids) { parts.push_back(&ids.in_stream); });
  SharedMap<PendingId>::ForEachByRank(parts, from, latest,
                                      [&](const PendingId& one) { return fn(*pending_.Find(one.id)); });
}

StreamIdRange ConsumerGroup::PendingBounds() const {
  // The owners' lists have no abandoned entries to pass.
  StreamIdRange bounds{StreamId::Max(), StreamId()};
  ForEachOwner([&bounds](const PendingIds& ids) {
    if (!ids.empty()) bounds = bounds.Including(ids.Bounds());
  });
  return bounds;
}

PendingIds& ConsumerGroup::IdsOfOwner(const PendingEntry& entry) {
  return entry.released() ? released_ : consumers_.Change(entry.consumer()).pending;
}

template <typename F>
void ConsumerGroup::ChangeIds(PendingIds& ids, const F& change) {
  owner_bytes_ -= ids.bytes();
  change(ids);
  owner_bytes_ += ids.bytes();
}

void ConsumerGroup::Put(const PendingEntry& entry, PendingIds& ids, InStream in_stream) {
  const StreamId id = entry.key();
  const PendingEntry* const before = id > highest_id_ ? nullptr : pending_.Find(id);
  const bool part = before == nullptr ? in_stream(id) : pending_.IsInStream(id);
  if (before == nullptr || before->owner != entry.owner) {
    // IdsOfOwner copies only nodes that are shared, and those on the path to `ids` no longer are.
    if (before != nullptr) ChangeIds(IdsOfOwner(*before), [id](PendingIds& old) { old.Erase(id); });
    ChangeIds(ids, [&](PendingIds& own) { own.Part(part).Insert({id, entry.delivery.time}); });
  } else {
    ids.Part(part).Update(id, [&entry](PendingId& own) { own.time = entry.delivery.time; });
  }
  before == nullptr ? pending_.Insert(entry, part) : pending_.Replace(entry);
  highest_id_ = std::max(highest_id_, id);
}

bool ConsumerGroup::PutConsumer(std::string_view name, const ConsumerTimes& times, std::span<const Delivery> deliveries,
                                InStream in_stream) {
  const bool created = consumers_.Find(name) == nullptr;
  if (created) {
    Consumer fresh{SharedName(name), times, {}};
    owner_bytes_ += fresh.name.bytes();
    consumers_.Insert(std::move(fresh));
  }
  Consumer& consumer = consumers_.Change(name);
  consumer.times = times;
  for (const Delivery& delivery : deliveries) Put({delivery, consumer.name.get()}, consumer.pending, in_stream);
  return created;
}

bool ConsumerGroup::PutConsumer(std::string_view name, const ConsumerTimes& times) {
  return PutConsumer(name, times, {}, [](StreamId) { return false; });
}

void ConsumerGroup::DeleteConsumer(std::string_view name) {
  const Consumer& consumer = *consumers_.Find(name);
  pending_.Abandon(consumer.name, consumer.pending);
  owner_bytes_ -= consumer.name.bytes() + consumer.pending.bytes();
  consumers_.Erase(name);
}

void ConsumerGroup::Release(StreamId id, uint64_t count, InStream in_stream) {
  Put({{id, 0, count}, nullptr}, released_, in_stream);
}

void ConsumerGroup::Acknowledge(StreamId id) {
  ChangeIds(IdsOfOwner(*pending_.Find(id)), [id](PendingIds& ids) { ids.Erase(id); });
  pending_.Erase(id);
}

ConsumerGroup ConsumerGroup::AcknowledgeInStream(const StreamIdRange& range) {
  ConsumerGroup remains({}, {});
  const auto cut = [&](PendingIds& from) {
    PendingIds gone;
    ChangeIds(from, [&](PendingIds& ids) { gone.in_stream = ids.in_stream.Cut(range.first, range.last); });
    remains.owner_bytes_ += gone.bytes();
    return gone;
  };
  std::vector<SharedName> owners;
  consumers_.ForEach([&](const Consumer& consumer) {
    if (consumer.pending.in_stream.CountBetween(range.first, range.last) > 0) owners.push_back(consumer.name);
  });
  for (const SharedName& name : owners)
    remains.consumers_.Insert({name, {}, cut(consumers_.Change(name.view()).pending)});
  remains.released_ = cut(released_);
  remains.pending_ = pending_.CutInStream(range);
  return remains;
}

void ConsumerGroup::SetInStream(StreamId id, bool in_stream) {
  if (pending_.IsInStream(id) == in_stream) return;
  ChangeIds(IdsOfOwner(*pending_.Find(id)), [&](PendingIds& ids) { ids.MoveTo(in_stream, id); });
  pending_.MoveTo(in_stream, id);
}

bool ConsumerGroup::Relocate(Relocator* relocator) {
  return (consumers_.relocating() || RelocateInTurn(relocator, pending_, released_)) &&
         consumers_.Relocate(relocator, [&](Consumer& consumer) { return RelocateConsumer(consumer, relocator); }) &&
         name_.Relocate(relocator);
}

bool ConsumerGroup::RelocateConsumer(Consumer& consumer, Relocator* relocator) {
  // Each pending entry points to the name. More than these take far more memory than the slab that the name holds.
  constexpr uint64_t kMostRepointed = 1024;
  if (!consumer.pending.Relocate(relocator)) return false;
  const uint64_t hits = relocator->hits();
  if (consumer.pending.size() <= kMostRepointed) consumer.name.Relocate(relocator);
  if (relocator->hits() != hits) {
    consumer.pending.ForEach([&](const PendingId& one) { pending_.SetOwner(one.id, consumer.name.get()); });
  }
  return true;
}

}  // namespace skein::storage

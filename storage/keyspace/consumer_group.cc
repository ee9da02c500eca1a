#include "storage/keyspace/consumer_group.h"

#include <xxhash.h>

#include <cstdlib>
#include <new>
#include <type_traits>

namespace skein::storage {

// ---- One group -----------------------------------------------------------------------------------------------------

bool ConsumerGroup::PutConsumer(std::string_view name, const ConsumerTimes& times,
                                std::span<const Delivery> deliveries) {
  const bool created = consumers_.Find(name) == nullptr;
  if (created) {
    Consumer fresh{SharedName(name), times, {}};
    consumer_bytes_ += fresh.name.bytes();
    consumers_.Insert(std::move(fresh));
  }
  // Disown copies only nodes that are shared, and those on the path to this consumer no longer are.
  Consumer& consumer = consumers_.Change(name);
  consumer.times = times;
  consumer_bytes_ -= consumer.pending.bytes();
  for (const Delivery& delivery : deliveries) {
    const PendingEntry entry{delivery, consumer.name.get()};
    const PendingEntry* const before = pending_.Find(delivery.id);
    if (before == nullptr || before->owner != entry.owner) {
      if (before != nullptr) Disown(*before);
      consumer.pending.Insert({delivery.id});
    }
    before == nullptr ? pending_.Insert(entry) : void(pending_.Change(delivery.id) = entry);
  }
  consumer_bytes_ += consumer.pending.bytes();
  return created;
}

void ConsumerGroup::DeleteConsumer(std::string_view name) {
  const Consumer& consumer = *consumers_.Find(name);
  if (consumer.pending.size() == pending_.size()) {
    pending_ = {};
  } else {
    consumer.pending.ForEach([this](const Consumer::PendingId& pending) { pending_.Erase(pending.id); });
  }
  consumer_bytes_ -= consumer.name.bytes() + consumer.pending.bytes();
  consumers_.Erase(name);
}

void ConsumerGroup::Release(StreamId id, uint64_t count) {
  const PendingEntry entry{{id, 0, count}, nullptr};
  if (const PendingEntry* const before = pending_.Find(id)) {
    Disown(*before);
    pending_.Change(id) = entry;
  } else {
    pending_.Insert(entry);
  }
  ++released_;
}

void ConsumerGroup::Acknowledge(StreamId id) {
  Disown(*pending_.Find(id));
  pending_.Erase(id);
}

void ConsumerGroup::Disown(const PendingEntry& entry) {
  if (entry.released()) {
    --released_;
    return;
  }
  Consumer& owner = consumers_.Change(entry.consumer());
  consumer_bytes_ -= owner.pending.bytes();
  owner.pending.Erase(entry.key());
  consumer_bytes_ += owner.pending.bytes();
}

// ---- All groups of a stream ----------------------------------------------------------------------------------------

StreamGroups* StreamGroups::Own(StreamGroups* groups) {
  if (groups != nullptr && groups->owners_.load(std::memory_order_acquire) == 1) return groups;
  auto* const own = new (Allocate(sizeof(StreamGroups))) StreamGroups;
  if (groups == nullptr) return own;
  own->groups_ = groups->groups_;
  own->group_bytes_ = groups->group_bytes_;
  Drop(groups);
  return own;
}

void StreamGroups::Drop(StreamGroups* groups) {
  if (groups->owners_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  groups->~StreamGroups();
  std::free(groups);
}

bool StreamGroups::DropSome(StreamGroups* groups, size_t nodes) {
  if (groups->owners_.load(std::memory_order_acquire) == 1 && groups->groups_.DropSome(&nodes)) return true;
  Drop(groups);
  return false;
}

ValueDigest StreamGroups::Digest(ValueDigest digest) const {
  const auto add_text = [&digest](std::string_view text) {
    const XXH128_hash_t hash = XXH3_128bits_withSeed(text.data(), text.size(), digest.low ^ digest.high);
    digest = {hash.low64, hash.high64};
  };
  const auto add = [&add_text]<typename T>(const T& value) {
    static_assert(std::has_unique_object_representations_v<T>);
    add_text({reinterpret_cast<const char*>(&value), sizeof(value)});
  };
  groups_.ForEach([&](const ConsumerGroup& group) {
    add_text(group.name());
    add(group.position());
    add(group.consumers().size());
    group.consumers().ForEach([&](const Consumer& consumer) { add_text(consumer.key()); });
    add(group.pending().size());
    group.pending().ForEach([&](const PendingEntry& entry) {
      add(entry.delivery);
      entry.released() ? add(entry.key()) : add_text(entry.consumer());
    });
  });
  return digest;
}

void StreamGroups::Add(ConsumerGroup group) {
  group_bytes_ += group.bytes();
  groups_.Insert(std::move(group));
}

void StreamGroups::Change(std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change) {
  ConsumerGroup& group = groups_.Change(name);
  group_bytes_ -= group.bytes();
  change(group);
  group_bytes_ += group.bytes();
}

ConsumerGroup StreamGroups::Take(std::string_view name) {
  ConsumerGroup group = *groups_.Find(name);
  group_bytes_ -= group.bytes();
  groups_.Erase(name);
  return group;
}

}  // namespace skein::storage

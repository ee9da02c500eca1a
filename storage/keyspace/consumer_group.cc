#include "storage/keyspace/consumer_group.h"

#include "absl/container/inlined_vector.h"
#include "storage/keyspace/digest_chain.h"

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
    before == nullptr ? pending_.Insert(entry) : pending_.Update(delivery.id, [&](PendingEntry& old) { old = entry; });
  }
  consumer_bytes_ += consumer.pending.bytes();
  return created;
}

SharedMap<PendingEntry> ConsumerGroup::PendingWithout(const Consumer& consumer) const {
  SharedMap<PendingEntry> rest;
  consumers_.ForEach([&](const Consumer& other) {
    if (&other == &consumer) return;
    other.pending.ForEach([&](const Consumer::PendingId& pending) { rest.Insert(*pending_.Find(pending.id)); });
  });
  ForEachReleased([&rest](const PendingEntry& entry) { rest.Insert(entry); });
  return rest;
}

void ConsumerGroup::ForEachReleased(absl::FunctionRef<void(const PendingEntry&)> fn) const {
  if (released_ == 0) return;
  pending_.ForEachFrom(StreamId(), /*highest_rank=*/0, [fn](const PendingEntry& entry) {
    if (entry.released()) fn(entry);
    return true;
  });
}

ConsumerGroup ConsumerGroup::DeleteConsumer(std::string_view name) {
  constexpr size_t kBatch = 512;
  // Copying an entry costs about as much as erasing this many.
  constexpr uint64_t kCopyCost = 8;
  const Consumer& consumer = *consumers_.Find(name);
  ConsumerGroup remains(name, {});
  if ((pending_.size() - consumer.pending.size() + consumers_.size()) * kCopyCost < consumer.pending.size()) {
    remains.pending_ = std::exchange(pending_, PendingWithout(consumer));
  } else {
    absl::InlinedVector<StreamId, kBatch> batch;
    uint64_t left = consumer.pending.size();
    consumer.pending.ForEach([&](const Consumer::PendingId& pending) {
      batch.push_back(pending.id);
      if (--left > 0 && batch.size() < kBatch) return;
      pending_.EraseAll({batch.data(), batch.size()});
      batch.clear();
    });
  }
  remains.consumer_bytes_ = consumer.name.bytes() + consumer.pending.bytes();
  remains.consumers_.Insert(consumer);
  consumer_bytes_ -= remains.consumer_bytes_;
  consumers_.Erase(name);
  return remains;
}

void ConsumerGroup::Release(StreamId id, uint64_t count) {
  const PendingEntry entry{{id, 0, count}, nullptr};
  if (const PendingEntry* const before = pending_.Find(id)) {
    Disown(*before);
    pending_.Update(id, [&](PendingEntry& old) { old = entry; });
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

ValueDigest StreamGroups::Digest(ValueDigest before) const {
  DigestChain chain{before};
  groups_.ForEach([&](const ConsumerGroup& group) {
    chain.AddText(group.name());
    chain.Add(group.position());
    chain.Add(group.consumers().size());
    group.consumers().ForEach([&](const Consumer& consumer) { chain.AddText(consumer.key()); });
    chain.Add(group.pending().size());
    group.pending().ForEach([&](const PendingEntry& entry) {
      chain.Add(entry.delivery);
      entry.released() ? chain.Add(entry.key()) : chain.AddText(entry.consumer());
    });
  });
  return chain.digest;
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

#include "storage/keyspace/stream_groups.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "storage/keyspace/digest_chain.h"

namespace skein::storage {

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

void StreamGroups::Count(const ConsumerGroup& group) {
  group_bytes_ += group.bytes();
  abandoned_ += group.pending().abandoned();
  highest_id_ = std::max(highest_id_, group.highest_id());
}

void StreamGroups::Uncount(const ConsumerGroup& group) {
  group_bytes_ -= group.bytes();
  abandoned_ -= group.pending().abandoned();
}

void StreamGroups::Add(ConsumerGroup group) {
  Count(group);
  if (index() != nullptr) OwnIndex().Add(group);
  groups_.Insert(std::move(group));
}

void StreamGroups::Change(std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change,
                          std::span<const Delivery> deliveries) {
  ConsumerGroup& group = groups_.Change(name);
  const uint64_t pending = group.pending().size();
  const StreamId position = group.position().last_id;
  Uncount(group);
  change(group);
  Count(group);
  if (group.pending().size() < pending) ForgetPendingRanges();
  if (index() != nullptr && (group.pending().size() != pending || group.position().last_id < position)) {
    OwnIndex().NoteChanged(group, pending, deliveries);
  }
}

void StreamGroups::Acknowledge(std::string_view name, std::span<const StreamId> ids) {
  ConsumerGroup& group = groups_.Change(name);
  Uncount(group);
  for (const StreamId id : ids) {
    group.Acknowledge(id);
    pending_ranges_.Forget(id);
  }
  Count(group);
  if (index() != nullptr) OwnIndex().NoteAcknowledged(name, ids);
}

GroupSearch StreamGroups::Search() {
  if (groups_.size() <= kFew) return {groups_, nullptr};
  if (index() == nullptr) groups_.ForEach([this](const ConsumerGroup& group) { OwnIndex().Add(group); });
  return {groups_, &OwnIndex()};
}

void StreamGroups::ChangeHolders(const StreamIdRange& range, absl::FunctionRef<void(ConsumerGroup&)> change) {
  // A name stays where it is when its group is copied.
  absl::InlinedVector<std::string_view, 4> names;
  Search().ForEachHolder(range, [&names](const ConsumerGroup& group) {
    names.push_back(group.name());
    return true;
  });
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  for (const std::string_view name : names) Change(name, change);
}

ConsumerGroup StreamGroups::Take(std::string_view name) {
  ConsumerGroup group = *groups_.Find(name);
  Uncount(group);
  if (index() != nullptr) OwnIndex().Remove(group);
  groups_.Erase(name);
  ForgetPendingRanges();
  return group;
}

void StreamGroups::Sweep() {
  if (abandoned_ == 0) return OwnIndex().Sweep(groups_, PendingEntries::kSweepStep / 2);
  std::string_view name;
  groups_.ForEachFrom({}, [&name](const ConsumerGroup& group) {
    name = group.name();
    return group.pending().abandoned() == 0;
  });
  Change(name, [](ConsumerGroup& group) { group.Sweep(); });
}

bool StreamGroups::DropSome(size_t* budget) {
  if (index() == nullptr) return groups_.DropSome(budget);
  IndexBox::DropSome(&index_.box, std::exchange(*budget, 0));
  return true;
}

bool StreamGroups::Relocate(Relocator* relocator) {
  return RelocateInTurn(relocator, index_, pending_ranges_, groups_);
}

}  // namespace skein::storage

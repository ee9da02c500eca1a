#include "storage/keyspace/pending_entries.h"

#include <vector>

#include "absl/container/inlined_vector.h"

namespace skein::storage {

std::optional<StreamId> PendingEntries::LowestFrom(StreamId from) const {
  std::optional<StreamId> lowest;
  entries_.ForEachFrom(from, [&lowest](const PendingEntry& entry) {
    lowest = entry.key();
    return false;
  });
  return lowest;
}

bool PendingEntries::MayHave(const StreamIdRange& range) const {
  if (range.first == range.last) return Find(range.first) != nullptr;
  const std::optional<StreamId> lowest = LowestFrom(range.first);
  return lowest && *lowest <= range.last;
}

uint64_t PendingEntries::CountInStream(const StreamIdRange& range) const {
  if (range.first == range.last) {
    const PendingEntry* const entry = entries_.in_stream.Find(range.first);
    return entry != nullptr && !IsAbandoned(*entry) ? 1 : 0;
  }
  uint64_t count = entries_.in_stream.CountBetween(range.first, range.last);
  former_owners_.ForEach(
      [&](const FormerOwner& owner) { count -= owner.ids.in_stream.CountBetween(range.first, range.last); });
  return count;
}

void PendingEntries::Insert(const PendingEntry& entry, bool in_stream) {
  const StreamId id = entry.key();
  if (abandoned_count_ != 0) [[unlikely]] {
    if (const PendingEntry* const abandoned = entries_.Find(id)) {
      Shrink(FormerOwner::KeyOf(abandoned->owner), [id](PendingIds& ids) { ids.Erase(id); });
      entries_.Erase(id);
    } else {
      // The tree does not grow while it holds abandoned entries, even if nobody sweeps, as during recovery.
      Sweep(1);
    }
  }
  entries_.Part(in_stream).Insert(entry);
}

void PendingEntries::Replace(const PendingEntry& entry) {
  entries_.Part(IsInStream(entry.key())).Update(entry.key(), [&entry](PendingEntry& old) { old = entry; });
}

PendingEntries PendingEntries::CutInStream(const StreamIdRange& range) {
  PendingEntries remains;
  remains.entries_.in_stream = entries_.in_stream.Cut(range.first, range.last);
  std::vector<SharedName> names;
  former_owners_.ForEach([&](const FormerOwner& owner) {
    if (owner.ids.in_stream.CountBetween(range.first, range.last) > 0) names.push_back(owner.name);
  });
  for (const SharedName& name : names) {
    Shrink(FormerOwner::KeyOf(name.get()), [&](PendingIds& ids) {
      remains.AddFormerOwner({name, {ids.in_stream.Cut(range.first, range.last), {}}});
    });
  }
  return remains;
}

void PendingEntries::Abandon(const SharedName& owner, const PendingIds& ids) {
  if (ids.empty()) return;
  AddFormerOwner({owner, ids});
  if (ids.size() > kSweepStep) return;
  const FormerOwner::Key key = FormerOwner::KeyOf(owner.get());
  while (former_owners_.Find(key) != nullptr) SweepOwner(key, kSweepStep);
}

void PendingEntries::AddFormerOwner(FormerOwner owner) {
  abandoned_count_ += owner.ids.size();
  former_owner_bytes_ += owner.bytes();
  former_owners_.Insert(std::move(owner));
}

void PendingEntries::Shrink(FormerOwner::Key key, absl::FunctionRef<void(PendingIds&)> remove) {
  FormerOwner& owner = former_owners_.Change(key);
  abandoned_count_ -= owner.ids.size();
  former_owner_bytes_ -= owner.bytes();
  remove(owner.ids);
  if (owner.ids.empty()) return former_owners_.Erase(key);
  abandoned_count_ += owner.ids.size();
  former_owner_bytes_ += owner.bytes();
}

void PendingEntries::SweepOwner(FormerOwner::Key owner, size_t most) {
  Shrink(owner, [&](PendingIds& ids) {
    const bool in_stream = !ids.in_stream.empty();
    absl::InlinedVector<StreamId, kSweepStep> batch;
    ids.Part(in_stream).ForEachFrom(StreamId(), [&](const PendingId& pending) {
      batch.push_back(pending.id);
      return batch.size() < most;
    });
    ids.Part(in_stream).EraseAll({batch.data(), batch.size()});
    entries_.Part(in_stream).EraseAll({batch.data(), batch.size()});
  });
}

}  // namespace skein::storage

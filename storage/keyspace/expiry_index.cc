#include "storage/keyspace/expiry_index.h"

#include "storage/base/prefetch.h"
#include "storage/keyspace/keyspace_lane.h"

namespace skein::storage {
namespace {

// The index finds entries by their address, so the highest byte of the hash is free to name the slot.
uint64_t HashWithSlot(uint32_t local, uint64_t hash) { return (hash << 8 >> 8) | uint64_t{local % kPageSlots} << 56; }

}  // namespace

bool ExpiryIndex::ClaimSlotOf(uint32_t page, uint64_t word) const {
  return ClaimSlot(static_cast<uint16_t>((page * kPageSlots + Bucket::HighByteOf(word)) * shard_count_ + shard_index_));
}

bool ExpiryIndex::ClaimChain(uint32_t page, const Bucket* head) const {
  for (const Bucket* bucket = InLane() ? head : nullptr; bucket != nullptr; bucket = bucket->next()) {
    for (const uint64_t word : bucket->words) {
      if (word != 0 && !ClaimSlotOf(page, word)) return false;
    }
  }
  return true;
}

void ExpiryIndex::LowerEarliest(UnixMillis at) {
  UnixMillis known = earliest_.load(std::memory_order_relaxed);
  while (at < known && !earliest_.compare_exchange_weak(known, at, std::memory_order_relaxed)) {
  }
}

void ExpiryIndex::Update(uint32_t local, uint64_t hash, Timed before, Timed after, TableContext* context) {
  const bool had = before.at != kNoExpiry, has = after.at != kNoExpiry;
  const bool sooner = has && (!had || after.at < before.at);
  if (has && !sooner && before.entry == after.entry) return;
  hash = HashWithSlot(local, hash);
  Partition& partition = partitions_[local / kPageSlots];
  Table& table = partition.table;
  const LatchLock lock(&partition.latch, InLane());
  if (!had) {
    table.InsertWithoutSplit(hash, after.entry, context);
    const ClaimScope claims;
    if (table.NeedsSplit() && ClaimChain(local / kPageSlots, table.ChainReadBySplit())) table.Split(context);
  } else if (!has) {
    table.Erase(table.FindEntry(hash, before.entry), context);
  } else if (before.entry != after.entry) {
    table.Replace(table.FindEntry(hash, before.entry), after.entry, context);
  }
  partition.bounds.FollowTable(&context->bytes);
  if (!sooner) return;
  partition.bounds.Schedule(hash, after.at);
  LowerEarliest(after.at);
}

void ExpiryIndex::Schedule(uint32_t local, uint64_t hash, UnixMillis at) {
  Partition& partition = partitions_[local / kPageSlots];
  const LatchLock lock(&partition.latch, InLane());
  partition.bounds.Schedule(hash, at);
  LowerEarliest(at);
}

ExpiryBounds::Step ExpiryIndex::Sweep(UnixMillis now, uint32_t budget, std::vector<const Entry*>* due) {
  if (unswept_ == 0) {
    if (earliest_.load(std::memory_order_relaxed) >= now) return {};
    earliest_.store(ExpiryBounds::kNever, std::memory_order_relaxed);
    unswept_ = static_cast<uint32_t>(partitions_.size());
  }
  uint32_t work = 0;
  for (; unswept_ != 0 && work < budget; --unswept_) {
    const uint32_t page = unswept_ - 1;
    Partition& partition = partitions_[page];
    const LatchLock lock(&partition.latch, InLane());
    const auto claim = [&](const Bucket& head) { return ClaimChain(page, &head); };
    const ExpiryBounds::Step step = partition.bounds.Sweep(now, budget - work, claim, due);
    work += step.work;
    if (step.more) return {work, true, step.blocked};
    LowerEarliest(partition.bounds.earliest());
  }
  return {work, unswept_ != 0};
}

void ExpiryIndex::PrefetchSample(uint32_t page, uint32_t r) {
  const Table& table = partitions_[page].table;
  const LatchLock lock(&partitions_[page].latch, InLane());
  if (table.buckets() != 0) PrefetchToRead(table.BucketAt(r % table.buckets()));
}

void ExpiryIndex::Sample(uint32_t page, uint32_t r, absl::FunctionRef<void(const Entry*)> fn) {
  const Table& table = partitions_[page].table;
  const LatchLock lock(&partitions_[page].latch, InLane());
  if (table.buckets() == 0) return;
  for (const Bucket* bucket = table.BucketAt(r % table.buckets()); bucket != nullptr; bucket = bucket->next()) {
    for (const uint64_t word : bucket->words) {
      if (word != 0 && ClaimSlotOf(page, word)) fn(Bucket::EntryOf(word));
    }
  }
}

void ExpiryIndex::PrefetchForInsert(uint32_t local, uint64_t hash) const {
  const Partition& partition = partitions_[local / kPageSlots];
  partition.table.PrefetchSplit(1);
  PrefetchToRead(partition.table.PeekHead(hash));
  partition.bounds.PrefetchFor(hash);
}

bool ExpiryIndex::RelocateBucket(uint64_t* cursor, Relocator* relocator) {
  for (uint64_t page = *cursor >> 32; page < partitions_.size(); *cursor = ++page << 32) {
    const auto bucket = static_cast<uint32_t>((*cursor)++);
    if (bucket >= partitions_[page].table.buckets()) continue;
    partitions_[page].table.RelocateBucket(bucket, relocator, [](Entry* entry) { return entry; });
    return true;
  }
  return false;
}

size_t ExpiryIndex::FreeSome(size_t work, TableContext* context) {
  size_t done = 0;
  while (done < work && !partitions_.empty()) {
    Partition& last = partitions_.back();
    while (done < work && last.table.PopBucket(context, [&done](Entry*) { ++done; })) ++done;
    last.bounds.FollowTable(&context->bytes);
    if (last.table.buckets() == 0) partitions_.pop_back();
  }
  return done;
}

}  // namespace skein::storage

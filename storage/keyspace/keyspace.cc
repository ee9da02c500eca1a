#include "storage/keyspace/keyspace.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/reclaimer.h"
#include "storage/keyspace/stream.h"

namespace skein::storage {
namespace {

// A cursor is the slot in the low bits and the cursor within its table above.
constexpr uint32_t kSlotBits = 14;
static_assert(1u << kSlotBits == kSlots);

// A scan call looks at this many buckets for each entry it was asked for, at most (as Redis does).
constexpr size_t kBucketsPerEntry = 10;

}  // namespace

const Table Database::kEmptyTable;

Database::Database(uint32_t shard_index, uint32_t shard_count, KeyspaceTotals* sum, LevelTotals* level_totals)
    : shard_index_(shard_index),
      shard_count_(shard_count),
      reciprocal_(((uint64_t{1} << 32) + shard_count - 1) / shard_count),
      locals_((kSlots - shard_index + shard_count - 1) / shard_count),
      pages_(LocalOf(kSlots - 1) / kPageSlots + 1),  // a lookup of another shard's slot stays in bounds
      sum_(sum != nullptr ? sum : &sum_of_its_own_),
      level_census_(level_totals) {
  CHECK_LT(shard_index, shard_count);
  CHECK_LE(shard_count, kSlots);
}

Database::~Database() {
  set_retired(nullptr);
  while (FreeSome(1u << 16)) {
  }
}

void Database::MissingKey() { LOG(FATAL) << "a change of a key that is not there"; }

void Database::UpdateIndex(Table* index, uint64_t hash, Entry* before, Entry* after) {
  if (before == after) return;
  if (before == nullptr) {
    index->Insert(hash, after, &index_context_);
  } else if (after == nullptr) {
    index->Erase(index->FindEntry(hash, before), &index_context_);
  } else {
    index->Replace(index->FindEntry(hash, before), after, &index_context_);
  }
}

void Database::Indexed::ReadModule() { level = ModuleOf(ModuleEntry::IdOf(*entry)).level; }

void Database::Indexed::ReadStream() {
  const Stream stream(*entry);
  if (stream.level() == kGroupLevel) level = kGroupLevel;
  unswept = stream.abandoned() > 0;
  if (stream.producers() != nullptr) part_due = stream.producers()->NextDue();
}

void Database::UpdateIndexes(const Key& key, const Indexed& before, const Indexed& after) {
  const bool had = before.expire_at != kNoExpiry;
  const bool has = after.expire_at != kNoExpiry;
  if (had || has) {
    UpdateIndex(&expires_, key.hash, had ? before.entry : nullptr, has ? after.entry : nullptr);
    expiry_bounds_.FollowTable();
    if (has && (!had || after.expire_at < before.expire_at)) expiry_bounds_.Schedule(key.hash, after.expire_at);
    expiry_sum_ += (has ? after.expire_at : 0) - (had ? before.expire_at : 0);
  }
  if (before.part_due != kNoExpiry || after.part_due != kNoExpiry) {
    part_expires_.Replace({before.part_due, before.entry}, {after.part_due, after.entry});
    partly_expiring_streams_ += after.level == kGroupLevel && after.part_due != kNoExpiry ? 1 : 0;
    partly_expiring_streams_ -= before.level == kGroupLevel && before.part_due != kNoExpiry ? 1 : 0;
  }
  if (before.unswept || after.unswept) {
    const auto due = [](const Indexed& one) {
      return DueIndex::Due{one.unswept ? kNoExpiry + 1 : kNoExpiry, one.entry};
    };
    unswept_.Replace(due(before), due(after));
  }
  if (before.level != after.level) {
    const uint16_t slot = SlotOf(LocalOf(key.slot));
    level_census_.Count(slot, before.level, -1);
    level_census_.Count(slot, after.level, 1);
  }
}

uint64_t Database::bytes_in_slot(uint16_t slot) const {
  const uint32_t local = LocalOf(slot);
  const Page* const page = pages_[local / kPageSlots].page;
  return page == nullptr || !HasSlot(slot) ? 0 : page->entry_bytes[local % kPageSlots];
}

void Database::PrefetchForInsert(const Key& key, bool expires) const {
  const uint32_t local = LocalOf(key.slot);
  if (const Page* const page = pages_[local / kPageSlots].page) PrefetchToRead(&page->entry_bytes[local % kPageSlots]);
  SlotTable(key.slot).PrefetchSplit(1);
  if (!expires) return;
  expires_.PrefetchSplit(Bucket::kEntries);
  PrefetchToRead(expires_.PeekHead(key.hash));
  expiry_bounds_.PrefetchFor(key.hash);
}

void Database::InsertIntoTable(const Key& key, Entry* entry) {
  const uint32_t local = LocalOf(key.slot);
  DCHECK(whole() || HasSlot(key.slot)) << "not a slot of this shard";
  PageRef& ref = pages_[local / kPageSlots];
  if (ref.page == nullptr) {
    StoreShared(ref.page, new (AllocateLines(sizeof(Page))) Page());
    context_.bytes += AllocationSize(sizeof(Page));
    // A whole database has its one page exactly while it has keys, and counts as one key.
    if (whole()) level_census_.Count(SlotOf(0), kWholeDatabaseLevel, 1);
  }
  ref.page->tables[local % kPageSlots].Insert(key.hash, entry, &context_, EntryOps::SizeOf(entry));
  ref.occupied |= uint64_t{1} << (local % kPageSlots);
  ++ref.keys;
  if (keys_++ == 0 && !listed_) sum_->has_unlisted = true;
}

void Database::Insert(const Key& key, Entry* entry) {
  InsertIntoTable(key, entry);
  const size_t usage = entry->memory_usage();
  CountEntryBytes(key.slot, usage);
  sum_->allocated_bytes += usage;
  UpdateIndexes(key, Indexed(), Indexed(entry));
  AfterKeyChange(key, entry);
}

Entry* Database::Extract(const Key& key) {
  const uint32_t local = LocalOf(key.slot);
  PageRef& ref = pages_[local / kPageSlots];
  if (ref.page == nullptr) return nullptr;
  Table& table = ref.page->tables[local % kPageSlots];
  const Table::Position at = table.Find(key.hash, key.bytes);
  if (!at) return nullptr;
  Entry* const entry = at.entry();
  BeforeKeyChange(key, entry);
  UpdateIndexes(key, Indexed(entry), Indexed());
  table.Erase(at, &context_);
  CountEntryBytes(key.slot, -entry->memory_usage());
  --keys_;
  --ref.keys;
  if (table.size() == 0) ref.occupied &= ~(uint64_t{1} << (local % kPageSlots));
  if (ref.keys == 0) {
    Page* const page = ref.page;
    StoreShared(ref.page, nullptr);
    context_.Free(page, sizeof(Page));
    if (whole()) level_census_.Count(SlotOf(0), kWholeDatabaseLevel, -1);
  }
  return entry;
}

bool Database::Erase(const Key& key) {
  Entry* const entry = Extract(key);
  if (entry == nullptr) return false;
  EntryOps::Free(entry);
  return true;
}

Entry* Database::Put(const Key& key, const StringValue& value, UnixMillis expire_at, bool keep_expiry,
                     uint32_t access) {
  const Table::Position at = SlotTable(key.slot).Find(key.hash, key.bytes);
  if (!at) {
    Insert(key, EntryOps::NewString(key.bytes, value, keep_expiry ? kNoExpiry : expire_at, access));
    return nullptr;
  }
  Entry* const old = at.entry();
  BeforeKeyChange(key, old);
  const Indexed before(old);
  if (keep_expiry) expire_at = before.expire_at;
  Table::BeforeBucketChange(at.head, &context_);
  // In place, the size class of a small string and so the count of bytes stay the same.
  const bool large = value.text.size() > kEmbedLimit;
  const size_t usage = large ? old->memory_usage() : 0;
  if (large ? EntryOps::RewriteLargeString(old, value.text, expire_at)
            : EntryOps::RewriteString(old, value, expire_at)) {
    if (large) CountEntryBytes(key.slot, old->memory_usage() - usage);
    old->set_access(access);
    if (before.expire_at != expire_at) UpdateIndexes(key, before, Indexed(old));
    AfterKeyChange(key, old);
    return nullptr;
  }
  Entry* const fresh = EntryOps::NewString(key.bytes, value, expire_at, access);
  const size_t fresh_usage = fresh->memory_usage();
  CountEntryBytes(key.slot, fresh_usage - old->memory_usage());
  sum_->allocated_bytes += fresh_usage;
  MutableTable(key.slot).Replace(at, fresh, &context_, EntryOps::SizeOf(fresh));
  UpdateIndexes(key, before, Indexed(fresh));
  AfterKeyChange(key, fresh);
  return old;
}

void Database::WriteString(const Key& key, size_t offset, std::string_view bytes) {
  Edit(key, [&](Entry* entry) { return EntryOps::WriteString(entry, offset, bytes); });
}

void Database::SetExpiry(const Key& key, UnixMillis expire_at) {
  Edit(key, [expire_at](Entry* entry) { return EntryOps::WithExpiry(entry, expire_at); });
}

UnixMillis Database::mean_expiry() const {
  return expires_.size() == 0 ? 0 : static_cast<UnixMillis>(expiry_sum_ / static_cast<__int128>(expires_.size()));
}

uint32_t Database::NextOccupied(uint32_t local) const {
  while (local < locals_) {
    const uint64_t bits = pages_[local / kPageSlots].occupied >> (local % kPageSlots);
    if (bits != 0) return local + static_cast<uint32_t>(__builtin_ctzll(bits));
    local = (local / kPageSlots + 1) * kPageSlots;
  }
  return locals_;
}

uint16_t Database::NextSlotWithKeys(uint16_t slot) const {
  const uint32_t local = LocalOf(slot);
  const uint32_t next = NextOccupied(SlotOf(local) < slot ? local + 1 : local);
  return next == locals_ ? static_cast<uint16_t>(kSlots) : SlotOf(next);
}

uint64_t Database::Scan(uint64_t cursor, size_t count, uint16_t only_slot, const std::function<void(const Entry&)>& fn,
                        int position_bits) const {
  uint64_t inner = cursor >> kSlotBits;
  size_t delivered = 0;
  size_t buckets = 0;
  const auto deliver = [&](Entry* entry) {
    ++delivered;
    fn(*entry);
  };
  // The high bits of a table's cursor change fastest, so they return to zero at regular intervals.
  const auto full = [&] {
    return (delivered >= count || buckets >= count * kBucketsPerEntry) && inner >> position_bits == 0;
  };

  if (only_slot != kNoSlot) {
    if (!HasSlot(only_slot)) return 0;
    const Table& table = SlotTable(only_slot);
    do {
      inner = table.ScanBucket(inner, deliver);
      ++buckets;
    } while (inner != 0 && !full());
    return inner == 0 ? 0 : inner << kSlotBits | only_slot;
  }

  const auto slot = static_cast<uint16_t>(cursor & (kSlots - 1));
  // A cursor that this shard did not give out may name a slot of another one: go on with the next of ours.
  uint32_t local = LocalOf(slot);
  if (SlotOf(local) != slot) {
    if (SlotOf(local) < slot) ++local;
    inner = 0;
  }
  while (true) {
    const uint32_t next = NextOccupied(local);
    if (next != local) inner = 0;
    local = next;
    if (local == locals_) return 0;
    if (full()) return inner << kSlotBits | SlotOf(local);
    inner = SlotTable(SlotOf(local)).ScanBucket(inner, deliver);
    ++buckets;
    if (inner == 0) ++local;
  }
}

// A scan goes in the order of bit-reversed hashes, so the lowest bit that differs decides.
bool Database::ScanHasPassed(uint64_t cursor, uint64_t hash) {
  const uint64_t inner = cursor >> kSlotBits, differs = inner ^ hash;
  return (inner & differs & -differs) != 0;
}

void Database::ForEachInSlot(uint16_t slot, size_t limit, const std::function<void(const Entry&)>& fn) const {
  if (!HasSlot(slot)) return;
  const Table& table = SlotTable(slot);
  // The start varies with the size. From a fixed one, each call would cross all buckets that earlier calls have
  // emptied.
  const uint64_t size = table.size();
  const uint32_t first =
      limit >= size ? 0 : table.IndexOf(HashKey({reinterpret_cast<const char*>(&size), sizeof(size)}));
  for (uint32_t i = 0; i < table.buckets() && limit > 0; ++i) {
    table.ForEachIn((first + i) % table.buckets(), [&](Entry* entry) {
      if (limit == 0) return;
      --limit;
      fn(*entry);
    });
  }
}

bool Database::FreeSome(size_t entries, Reclaimer* large) {
  size_t freed = 0;
  while (freed < entries) {
    const auto count = [&](Entry*) { ++freed; };
    if (!expires_.PopBucket(&index_context_, count)) break;
    ++freed;
  }
  expiry_bounds_.FollowTable();
  freed += part_expires_.Forget(entries - std::min(freed, entries));
  freed += unswept_.Forget(entries - std::min(freed, entries));
  while (freed < entries && free_page_ < pages_.size()) {
    PageRef& ref = pages_[free_page_];
    if (ref.occupied == 0) {
      if (ref.page != nullptr) context_.Free(ref.page, sizeof(Page));
      ref = PageRef();
      ++free_page_;
      continue;
    }
    const int i = __builtin_ctzll(ref.occupied);
    Table& table = ref.page->tables[i];
    if (table.buckets() != 0) Table::BeforeBucketChange(table.BucketAt(table.buckets() - 1), &context_);
    const bool more = table.PopBucket(&context_, [&](Entry* entry) {
      CountEntryBytes(SlotOf(free_page_ * kPageSlots + static_cast<uint32_t>(i)), -entry->memory_usage());
      --keys_;
      ++freed;
      if (large != nullptr) {
        large->Add(entry);
      } else {
        EntryOps::Free(entry);
      }
    });
    ++freed;
    if (!more || table.buckets() == 0) ref.occupied &= ref.occupied - 1;
  }
  return free_page_ < pages_.size();
}

// ---- Snapshots -----------------------------------------------------------------------------------------------------

void Database::BeginVersion(BucketSaver* saver) {
  // Refreshing begins long before it is needed and gets on faster the later it is: a round of it takes some thousand
  // versions at first, and a single one from the version before the last 4096 on.
  constexpr uint32_t kRefreshFrom = 1u << 10;
  DCHECK(context_.saver == nullptr);
  if (keys_ == 0) age_ = 0;  // no keys, no buckets
  // At worst there is a bucket a key.
  if (age_ >= kRefreshFrom) Refresh((keys_ / 8192 + 64) << (age_ >> 12));
  ++context_.version;
  ++age_;
  ++refresh_age_;
  DCHECK_LE(age_, UINT16_MAX);
  context_.saver = saver;
}

void Database::EndVersion(bool whole) {
  context_.saver = nullptr;
  if (!whole) return;
  age_ = 0;
  refresh_ = Walk();
  refresh_age_ = 0;
}

void Database::Refresh(size_t buckets) {
  constexpr size_t kBatch = 16;
  if (refresh_.local == 0 && refresh_.bucket == 0) refresh_age_ = 0;
  for (size_t done = 0; done < buckets;) {
    Bucket* heads[kBatch];
    const size_t n = NextBuckets(&refresh_, heads, kBatch);
    if (n == 0) {
      age_ = refresh_age_;
      refresh_ = Walk();
      return;
    }
    for (size_t i = 0; i < n; ++i) heads[i]->set_version(context_.version);
    done += n;
  }
}

size_t Database::NextBuckets(Walk* walk, Bucket** out, size_t max) const {
  size_t n = 0;
  while (n < max) {
    const uint32_t local = NextOccupied(walk->local);
    if (local != walk->local) *walk = {local, 0};
    if (local == locals_) break;
    const Table& table = pages_[local / kPageSlots].page->tables[local % kPageSlots];
    const uint32_t buckets = table.buckets();
    while (n < max && walk->bucket < buckets) {
      out[n] = table.BucketAt(walk->bucket++);
      PrefetchToWrite(out[n++]);
    }
    if (walk->bucket >= buckets) *walk = {local + 1, 0};
  }
  return n;
}

// ---- Defragmentation -----------------------------------------------------------------------------------------------

bool Database::RelocateBucket(Walk* walk, Relocator* relocator, absl::FunctionRef<void(Entry*)> fn) {
  const uint32_t local = NextOccupied(walk->local);
  if (local != walk->local) *walk = {local, 0};
  if (local == locals_) return false;
  Table& table = MutableTable(SlotOf(local));
  if (walk->bucket + 1 < table.buckets()) Table::PrefetchEntries(*table.BucketAt(walk->bucket + 1));
  if (walk->bucket < table.buckets()) {
    table.RelocateBucket(walk->bucket, relocator, [&](Entry* entry) {
      const uint64_t hits = relocator->hits();
      const Indexed before(entry);
      Indexed after = before;
      after.entry = relocator->Relocate(entry);
      const bool indexed = before.expire_at != kNoExpiry || before.part_due != kNoExpiry || before.unswept;
      if (indexed && relocator->hits() != hits) UpdateIndexes(Key(after.entry->key(), SlotOf(local)), before, after);
      fn(after.entry);
      return after.entry;
    });
  }
  if (++walk->bucket >= table.buckets()) *walk = {local + 1, 0};
  return true;
}

bool Database::RelocateIndexBucket(uint32_t index, Relocator* relocator) {
  if (index >= expires_.buckets()) return false;
  expires_.RelocateBucket(index, relocator, [](Entry* entry) { return entry; });
  return true;
}

// ---- Keyspace ------------------------------------------------------------------------------------------------------

Keyspace::Keyspace(uint32_t databases, uint32_t shard_index, uint32_t shard_count, BackgroundFree* background)
    : shard_index_(shard_index), shard_count_(shard_count), reclaimer_(std::make_unique<Reclaimer>(background)) {
  for (const uint32_t id : DatabaseIds(databases)) databases_.push_back(NewDatabase(id));
}

Keyspace::~Keyspace() = default;

std::unique_ptr<Database> Keyspace::NewDatabase(uint32_t id) {
  auto database = IsWhole(id) ? std::make_unique<Database>(WholeSlot(id), kSlots, &totals_, &level_totals_)
                              : std::make_unique<Database>(shard_index_, shard_count_, &totals_, &level_totals_);
  database->set_retired(&retired_);
  return database;
}

void Keyspace::Swap(uint32_t a, uint32_t b) {
  const Exclusive exclusive(this);
  databases_[DatabaseIndex(a)].swap(databases_[DatabaseIndex(b)]);
  totals_.has_unlisted = true;
  if (a == b) return;
  db(a).observer_ = db(b).observer_ = nullptr;
  AnnounceReplaced(std::min(a, b));
}

std::unique_ptr<Database> Keyspace::Detach(uint32_t db) {
  const Exclusive exclusive(this);
  totals_.has_unlisted |= databases_[DatabaseIndex(db)]->listed_;
  databases_[DatabaseIndex(db)]->LeaveSum();
  databases_[DatabaseIndex(db)]->set_retired(nullptr);
  std::unique_ptr<Database> detached = std::exchange(databases_[DatabaseIndex(db)], NewDatabase(db));
  detached->observer_ = nullptr;
  AnnounceReplaced(db);
  return detached;
}

void Keyspace::Attach(uint32_t db, std::unique_ptr<Database> detached) {
  CHECK_EQ(databases_[DatabaseIndex(db)]->size(), 0u);
  const Exclusive exclusive(this);
  detached->set_retired(&retired_);
  detached->JoinSum(&totals_, &level_totals_);
  databases_[DatabaseIndex(db)] = std::move(detached);
  totals_.has_unlisted = true;
  AnnounceReplaced(db);
}

void Keyspace::FreeLater(std::unique_ptr<Database> detached) { reclaimer_->Add(std::move(detached)); }

void Keyspace::FreeLater(Entry* entry) { reclaimer_->Add(entry); }

void Keyspace::ListUsed() const {
  totals_.has_unlisted = false;
  used_.clear();
  for (const uint32_t i : database_ids()) {
    Database& db = *databases_[DatabaseIndex(i)];
    // One that is empty only now and then stays listed, or each of its first keys would cause this walk.
    db.listed_ = db.listed_ || db.size() != 0 || db.bytes() != 0;
    if (db.listed_) used_.push_back(i);
  }
}

uint64_t Keyspace::live_bytes() const {
  uint64_t sum = 0;
  for (const uint32_t i : used_databases()) sum += db(i).bytes();
  return sum;
}

uint64_t Keyspace::reclaiming_bytes() const { return reclaimer_->bytes(); }

bool Keyspace::Reclaim() {
  retired_.Collect();
  return reclaimer_->Step();
}

}  // namespace skein::storage

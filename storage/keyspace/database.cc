#include "storage/keyspace/database.h"

#include <algorithm>
#include <bit>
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
      level_census_(level_totals) {
  ledger_.totals = sum != nullptr ? sum : &sum_of_its_own_;
  ledger_.pages.resize(pages_.size());
  CHECK_LT(shard_index, shard_count);
  CHECK_LE(shard_count, kSlots);
}

Database::~Database() {
  set_retired(nullptr);
  while (FreeSome(1u << 16)) {
  }
  delete expires_;
}

void Database::MissingKey() { LOG(FATAL) << "a change of a key that is not there"; }

void Database::Indexed::ReadModule() { level = ModuleOf(ModuleEntry::IdOf(*entry)).level; }

void Database::Indexed::ReadStream() {
  const Stream stream(*entry);
  if (stream.level() == kGroupLevel) level = kGroupLevel;
  unswept = stream.abandoned() > 0;
  if (stream.producers() != nullptr) part_due = stream.producers()->NextDue();
}

void Database::UpdateIndexes(const Key& key, const Indexed& before, const Indexed& after) {
  if (before.expire_at != kNoExpiry || after.expire_at != kNoExpiry) UpdateExpiryIndex(key, before, after);
  const bool moved = before.entry != after.entry && (before.part_due != kNoExpiry || before.unswept);
  if (moved || before.part_due != after.part_due || before.unswept != after.unswept || before.level != after.level)
    UpdateRareIndexes(key, before, after);
}

void Database::UpdateExpiryIndex(const Key& key, const Indexed& before, const Indexed& after) {
  if (expires() == nullptr) [[unlikely]] {
    const LatchLock lock(&latch_, InLane());
    if (expires() == nullptr) StoreShared(expires_, new ExpiryIndex(shard_index_, shard_count_, pages_.size()));
  }
  Ledger& ledger = CurrentLedger();
  const uint32_t local = LocalOf(key.slot);
  expires()->Update(local, key.hash, {before.entry, before.expire_at}, {after.entry, after.expire_at}, &ledger.index);
  const bool had = before.expire_at != kNoExpiry, has = after.expire_at != kNoExpiry;
  ledger.expiry_sum += (has ? after.expire_at : 0) - (had ? before.expire_at : 0);
  if (had == has) return;
  ledger.expiring += has ? 1 : -1;
  ledger.ChangePage(local / kPageSlots).expiring += has ? 1 : -1;
}

void Database::UpdateRareIndexes(const Key& key, const Indexed& before, const Indexed& after) {
  const LatchLock lock(&latch_, InLane());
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
  const Page* const page = PageOf(local);
  return page == nullptr || !HasSlot(slot) ? 0 : page->entry_bytes[local % kPageSlots];
}

void Database::PrefetchForInsert(const Key& key, bool expires) const {
  const uint32_t local = LocalOf(key.slot);
  if (const Page* const page = PageOf(local)) PrefetchToRead(&page->entry_bytes[local % kPageSlots]);
  SlotTable(key.slot).PrefetchSplit(1);
  if (expires && expires_ != nullptr) expires_->PrefetchForInsert(local, key.hash);
}

Database::Page* Database::AddPage(uint32_t local, Ledger& ledger) {
  const LatchLock lock(&latch_, InLane());
  if (PageOf(local) == nullptr) {
    StoreShared(pages_[local / kPageSlots], new (AllocateLines(sizeof(Page))) Page());
    ledger.tables.bytes += AllocationSize(sizeof(Page));
  }
  return PageOf(local);
}

void Database::FreePage(uint32_t page) {
  Page* const empty = pages_[page];
  StoreShared(pages_[page], nullptr);
  if (empty != nullptr) ledger_.tables.Free(empty, sizeof(Page));
}

void Database::FlipOccupied(Ledger& ledger, uint32_t local, int change) {
  ledger.pages[local / kPageSlots].occupied ^= uint64_t{1} << (local % kPageSlots);
  // A whole database that has keys counts as one key. Its single slot lock excludes other lanes.
  if (whole()) level_census_.Count(SlotOf(0), kWholeDatabaseLevel, change);
}

void Database::InsertIntoTable(Ledger& ledger, const Key& key, Entry* entry) {
  const uint32_t local = LocalOf(key.slot);
  DCHECK(whole() || HasSlot(key.slot)) << "not a slot of this shard";
  DCHECK(MayUse(key.slot));
  Page* const page = PageOf(local);
  Table& table = (page != nullptr ? page : AddPage(local, ledger))->tables[local % kPageSlots];
  table.Insert(key.hash, entry, &ledger.tables, EntryOps::SizeOf(entry));
  if (table.size() == 1) FlipOccupied(ledger, local, 1);
  ++ledger.ChangePage(local / kPageSlots).keys;
  if (ledger.keys++ == 0 && !listed_) ledger.totals->has_unlisted = true;
}

void Database::Insert(const Key& key, Entry* entry) {
  Ledger& ledger = CurrentLedger();
  InsertIntoTable(ledger, key, entry);
  const size_t usage = entry->memory_usage();
  CountEntryBytes(ledger, key.slot, usage);
  ledger.totals->allocated_bytes += usage;
  UpdateIndexes(key, Indexed(), Indexed(entry));
  AfterKeyChange(key, entry);
}

Entry* Database::Extract(const Key& key) {
  const Table::Position at = Locate(key);
  if (!at) return nullptr;
  Ledger& ledger = CurrentLedger();
  const uint32_t local = LocalOf(key.slot);
  Table& table = MutableTable(key.slot);
  Entry* const entry = at.entry();
  BeforeKeyChange(key, entry);
  UpdateIndexes(key, Indexed(entry), Indexed());
  table.Erase(at, &ledger.tables);
  CountEntryBytes(ledger, key.slot, -entry->memory_usage());
  --ledger.keys;
  if (table.size() == 0) FlipOccupied(ledger, local, -1);
  if (--ledger.ChangePage(local / kPageSlots).keys == 0 && !InLane()) FreePage(local / kPageSlots);
  return entry;
}

void Database::Merge(Ledger* changes) {
  const auto move = [](auto& total, auto& change) { total += std::exchange(change, 0); };
  move(ledger_.keys, changes->keys);
  move(ledger_.entry_bytes, changes->entry_bytes);
  move(ledger_.expiring, changes->expiring);
  move(ledger_.expiry_sum, changes->expiry_sum);
  for (TableContext Ledger::*const context : {&Ledger::tables, &Ledger::index}) {
    for (const auto count : {&TableContext::bytes, &TableContext::moves, &TableContext::overflow_buckets})
      move(ledger_.*context.*count, changes->*context.*count);
  }
  if (!listed_) ledger_.totals->has_unlisted = true;
  for (uint32_t word = 0; word < changes->changed_pages.size(); ++word) {
    for (uint64_t& bits = changes->changed_pages[word]; bits != 0; bits &= bits - 1) {
      const uint32_t page = word * 64 + std::countr_zero(bits);
      PageCounts &total = ledger_.pages[page], &change = changes->pages[page];
      total.occupied ^= std::exchange(change.occupied, 0);
      move(total.keys, change.keys);
      move(total.expiring, change.expiring);
      // The count is not enough, because other lanes may not have been merged yet.
      const auto empty = [](const Table& table) { return table.size() == 0; };
      if (total.keys == 0 && pages_[page] != nullptr && std::ranges::all_of(pages_[page]->tables, empty))
        FreePage(page);
    }
  }
}

bool Database::Erase(const Key& key) {
  Entry* const entry = Extract(key);
  if (entry == nullptr) return false;
  EntryOps::Free(entry);
  return true;
}

Entry* Database::Put(const Key& key, const StringValue& value, UnixMillis expire_at, bool keep_expiry,
                     uint32_t access) {
  const Table::Position at = Locate(key);
  if (!at) {
    Insert(key, EntryOps::NewString(key.bytes, value, keep_expiry ? kNoExpiry : expire_at, access));
    return nullptr;
  }
  Entry* const old = at.entry();
  BeforeKeyChange(key, old);
  const Indexed before(old);
  if (keep_expiry) expire_at = before.expire_at;
  Ledger& ledger = CurrentLedger();
  Table::BeforeBucketChange(at.head, &ledger.tables);
  // In place, the size class of a small string and so the count of bytes stay the same.
  const bool large = value.text.size() > kEmbedLimit;
  const size_t usage = large ? old->memory_usage() : 0;
  if (large ? EntryOps::RewriteLargeString(old, value.text, expire_at)
            : EntryOps::RewriteString(old, value, expire_at)) {
    if (large) CountEntryBytes(ledger, key.slot, old->memory_usage() - usage);
    old->set_access(access);
    if (before.expire_at != expire_at) UpdateIndexes(key, before, Indexed(old));
    AfterKeyChange(key, old);
    return nullptr;
  }
  Entry* const fresh = EntryOps::NewString(key.bytes, value, expire_at, access);
  const size_t fresh_usage = fresh->memory_usage();
  CountEntryBytes(ledger, key.slot, fresh_usage - old->memory_usage());
  ledger.totals->allocated_bytes += fresh_usage;
  MutableTable(key.slot).Replace(at, fresh, &ledger.tables, EntryOps::SizeOf(fresh));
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
  return expiring() == 0 ? 0 : static_cast<UnixMillis>(ledger_.expiry_sum / static_cast<__int128>(expiring()));
}

uint32_t Database::NextOccupied(uint32_t local) const {
  while (local < locals_) {
    const uint64_t bits = ledger_.pages[local / kPageSlots].occupied >> (local % kPageSlots);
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
  size_t freed = expires_ == nullptr ? 0 : expires_->FreeSome(entries, &ledger_.index);
  freed += part_expires_.Forget(entries - std::min(freed, entries));
  freed += unswept_.Forget(entries - std::min(freed, entries));
  while (freed < entries && free_page_ < pages_.size()) {
    PageCounts& ref = ledger_.pages[free_page_];
    if (ref.occupied == 0) {
      FreePage(free_page_++);
      continue;
    }
    const int i = __builtin_ctzll(ref.occupied);
    Table& table = pages_[free_page_]->tables[i];
    if (table.buckets() != 0) Table::BeforeBucketChange(table.BucketAt(table.buckets() - 1), &ledger_.tables);
    const bool more = table.PopBucket(&ledger_.tables, [&](Entry* entry) {
      CountEntryBytes(ledger_, SlotOf(free_page_ * kPageSlots + static_cast<uint32_t>(i)), -entry->memory_usage());
      --ledger_.keys;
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
  DCHECK(ledger_.tables.saver == nullptr);
  if (ledger_.keys == 0) age_ = 0;  // no keys, no buckets
  // At worst there is a bucket a key.
  if (age_ >= kRefreshFrom) Refresh((ledger_.keys / 8192 + 64) << (age_ >> 12));
  ++ledger_.tables.version;
  ++age_;
  ++refresh_age_;
  DCHECK_LE(age_, UINT16_MAX);
  ledger_.tables.saver = saver;
}

void Database::EndVersion(bool whole) {
  ledger_.tables.saver = nullptr;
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
    for (size_t i = 0; i < n; ++i) heads[i]->set_version(ledger_.tables.version);
    done += n;
  }
}

size_t Database::NextBuckets(Walk* walk, Bucket** out, size_t max) const {
  size_t n = 0;
  while (n < max) {
    const uint32_t local = NextOccupied(walk->local);
    if (local != walk->local) *walk = {local, 0};
    if (local == locals_) break;
    const Table& table = PageOf(local)->tables[local % kPageSlots];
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

}  // namespace skein::storage

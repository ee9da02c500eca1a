// One database of a storage shard: a small table for each slot, and an index of the keys with a time to live.
//
// Nothing here knows of logs, events or clocks: those are in storage/shard.
// Thread: the shard's, except for the Peek functions. A database that has been detached may be freed on another thread.
// Several threads may use the functions for one key, sampling and SweepExpired at once, each in a lane
// (keyspace_lane.h).
#ifndef SKEIN_STORAGE_KEYSPACE_DATABASE_H_
#define SKEIN_STORAGE_KEYSPACE_DATABASE_H_

#include <algorithm>
#include <atomic>
#include <cassert>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/keyspace/due_index.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/expiry_index.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/key_observer.h"
#include "storage/keyspace/keyspace_lane.h"
#include "storage/keyspace/level_census.h"
#include "storage/keyspace/table.h"

namespace skein::storage {

class Reclaimer;  // memory that is no longer part of the data, but not yet free

class Database {
 public:
  // For the slots s with s % shard_count == shard_index. With a count of kSlots, it is a whole database: it keeps all
  // keys in its one slot, whatever their Key::slot is. It is also counted in *sum, until
  // LeaveSum; null: nowhere else. `level_totals`: likewise, for its LevelCensus.
  Database(uint32_t shard_index, uint32_t shard_count, KeyspaceTotals* sum = nullptr,
           LevelTotals* level_totals = nullptr);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  // ---- One key. None of these looks at the time. -------------------------------------------------------------------
  Entry* Find(const Key& key) const {
    const Table::Position at = Locate(key);
    return at ? at.entry() : nullptr;
  }
  // Whether this very entry, which is not read, is still the one of a key with this slot and hash. A lane claims
  // the slot, and gets false if it cannot.
  bool Holds(uint16_t slot, uint64_t hash, const Entry* entry) const {
    return ClaimSlot(SlotOf(LocalOf(slot))) && SlotTable(slot).FindEntry(hash, entry);
  }
  // Where its entry stands, for Edit; false: there is none.
  Table::Position Locate(const Key& key) const {
    assert(MayUse(key.slot));
    return SlotTable(key.slot).Find(key.hash, key.bytes);
  }
  // The key holds this string. `keep_expiry`: that of the present entry instead of `expire_at`. Returns the entry that
  // it had, if it has another one now, for the caller to free.
  [[nodiscard]] Entry* Put(const Key& key, const StringValue& value, UnixMillis expire_at, bool keep_expiry,
                           uint32_t access);
  // Changes the entry of a key that exists: `change` takes it, and returns it or what it has replaced it with.
  template <typename F>
  void Edit(const Key& key, F&& change) {
    const Table::Position at = Locate(key);
    if (!at) MissingKey();
    Edit(key, at, change);
  }
  // The same of one that has been located.
  template <typename F>
  void Edit(const Key& key, const Table::Position& at, F&& change) {
    Ledger& ledger = CurrentLedger();
    Table::BeforeBucketChange(at.head, &ledger.tables);
    Entry* const old = at.entry();
    BeforeKeyChange(key, old);
    const Indexed before(old);
    const size_t usage = old->memory_usage();
    Entry* const fresh = change(old);
    const size_t fresh_usage = fresh->memory_usage();
    CountEntryBytes(ledger, key.slot, fresh_usage - usage);
    ledger.totals->allocated_bytes += fresh != old ? fresh_usage : fresh_usage - std::min(usage, fresh_usage);
    if (fresh != old) MutableTable(key.slot).Replace(at, fresh, &ledger.tables, EntryOps::SizeOf(fresh));
    UpdateIndexes(key, before, Indexed(fresh));
    AfterKeyChange(key, fresh);
  }
  // See EntryOps::WriteString. The key exists.
  void WriteString(const Key& key, size_t offset, std::string_view bytes);
  // kNoExpiry clears. The key exists.
  void SetExpiry(const Key& key, UnixMillis at);
  // Takes the entry out and gives it to the caller; null if there is none.
  Entry* Extract(const Key& key);
  // Takes ownership of `entry`, whose key is key.bytes and not in here.
  void Insert(const Key& key, Entry* entry);
  // Extract and free. False if there is none.
  bool Erase(const Key& key);

  // The table of a slot, or null. Like Table's Peek functions, other threads may call it.
  const Table* PeekTable(uint16_t slot) const {
    const uint32_t local = LocalOf(slot);
    const Page* const page = PageOf(local);
    return page == nullptr ? nullptr : &page->tables[local % kPageSlots];
  }
  // See TableContext::retired.
  void set_retired(RetiredMemory* retired) { ledger_.tables.retired = retired; }

  // Prefetches what inserting the key touches besides its bucket. Best after a Prefetcher has run.
  void PrefetchForInsert(const Key& key, bool expires) const;

  // ---- All keys ----------------------------------------------------------------------------------------------------
  uint64_t size() const { return ledger_.keys; }
  // Unlike size(), this also follows the changes of the current lane. Only differences are meaningful there.
  uint64_t RunningSize() { return CurrentLedger().keys; }
  uint64_t size_in_slot(uint16_t slot) const { return HasSlot(slot) ? SlotTable(slot).size() : 0; }
  // The first slot from `slot` on that has keys, or kSlots. `slot` may belong to another shard, or be kSlots.
  uint16_t NextSlotWithKeys(uint16_t slot) const;
  // Of its entries with their values, without the table.
  uint64_t bytes_in_slot(uint16_t slot) const;
  uint64_t expiring() const { return ledger_.expiring; }
  // The mean of the expiry times; 0 if there are none.
  UnixMillis mean_expiry() const;
  // A cursor has the slot in its low 14 bits, and a position in the slot's table above.
  static constexpr int kScanPositionBits = 18, kScanCursorBits = 14 + kScanPositionBits;
  // See Shard::Scan. `only_slot` belongs to this shard, or is kNoSlot. In a table with more buckets than positions, a
  // call continues past `count` to the next position, which by default adds at most 1/2^18 of the table.
  uint64_t Scan(uint64_t cursor, size_t count, uint16_t only_slot, const std::function<void(const Entry&)>& fn,
                int position_bits = kScanPositionBits) const;
  // Whether a scan of one slot that has come to `cursor` is past the place of a key with this hash.
  static bool ScanHasPassed(uint64_t cursor, uint64_t hash);
  // Up to `limit` entries of a slot. The work stays small for a caller that deletes them and asks again.
  void ForEachInSlot(uint16_t slot, size_t limit, const std::function<void(const Entry&)>& fn) const;
  // See ExpiryIndex::Sweep and Schedule.
  ExpiryBounds::Step SweepExpired(UnixMillis now, uint32_t budget, std::vector<const Entry*>* due) {
    return expires() == nullptr ? ExpiryBounds::Step() : expires()->Sweep(now, budget, due);
  }
  void ScheduleExpiry(const Key& key, UnixMillis at) { expires()->Schedule(LocalOf(key.slot), key.hash, at); }
  // The entries of which a part goes by itself (fields of hashes, messages of producers), in the order in which they
  // do.
  uint64_t partly_expiring() const { return part_expires_.size(); }
  uint64_t partly_expiring_hashes() const {
    const LatchLock lock(&latch_, InLane());
    return part_expires_.size() - partly_expiring_streams_;
  }
  const LevelCensus& level_census() const { return level_census_; }
  DueIndex::Due part_due_after(const DueIndex::Due& due) const { return part_expires_.After(due); }
  // A stream with abandoned pending entries (storage/keyspace/pending_entries.h); null if there is none.
  const Entry* unswept_stream() const { return unswept_.After({}).entry; }
  // An entry chosen about evenly by the random number `r`, null if there are none.
  const Entry* Random(uint64_t r) const;
  // Shows up to `count` entries that `r` chooses, one at least if there are any; `expiring`: of those with a time to
  // live. Their memory is fetched together, so one large sample costs less than several small ones. A lane skips
  // the slots that other threads hold, and so may find nothing.
  void Sample(uint64_t r, size_t count, bool expiring, absl::FunctionRef<void(const Entry&)> fn) const;

  // ---- Memory
  // --------------------------------------------------------------------------------------------------------- Bytes of
  // entries, values and tables.
  uint64_t bytes() const {
    const LatchLock lock(&latch_, InLane());
    return ledger_.entry_bytes + ledger_.table_bytes() + part_expires_.bytes() + unswept_.bytes();
  }
  // It is no longer part of what *sum is about.
  void LeaveSum() {
    ledger_.totals->entry_bytes -= ledger_.entry_bytes;
    ledger_.totals = &sum_of_its_own_;
    level_census_.Leave();
  }
  // After LeaveSum: it is counted in these, as in the constructor.
  void JoinSum(KeyspaceTotals* sum, LevelTotals* level_totals) {
    ledger_.totals = sum;
    ledger_.totals->entry_bytes += ledger_.entry_bytes;
    level_census_.Join(level_totals);
  }
  // Of the tables, and of the index of expiring keys.
  const TableContext& context() const { return ledger_.tables; }
  const TableContext& index_context() const { return ledger_.index; }
  // Frees about `entries` entries of a database that nobody looks at any more, saving them before if a snapshot still
  // needs them; false once nothing is left. Large ones go to `large`, if there is one.
  bool FreeSome(size_t entries, Reclaimer* large = nullptr);

  // ---- Snapshots (storage/shard/snapshot_engine.h)
  // ----------------------------------------------------------------------- Moves the version on: from now on `saver`
  // is shown each bucket before it first changes, until EndVersion. Whoever saves a bucket by other means gives it this
  // version.
  void BeginVersion(BucketSaver* saver);
  // `whole`: every bucket has been saved.
  void EndVersion(bool whole);
  uint16_t version() const { return ledger_.tables.version; }
  // A place in the order of slots, and in each of bucket numbers. Buckets that appear behind it while it moves on come
  // from ones before it or from saved ones.
  struct Walk {
    uint32_t local = 0;
    uint32_t bucket = 0;
  };
  // Up to `max` buckets from `walk` on, which moves behind them, and hints their memory; 0: that was all.
  size_t NextBuckets(Walk* walk, Bucket** out, size_t max) const;

  // ---- Defragmentation (storage/keyspace/defragmenter.h)
  // Relocates the bucket at `walk` with its entries, shows each entry afterwards, and moves on. False: none was left.
  bool RelocateBucket(Walk* walk, Relocator* relocator, absl::FunctionRef<void(Entry*)> fn);
  // The same for a bucket of the index of expiring keys.
  bool RelocateIndexBucket(uint64_t* cursor, Relocator* relocator) {
    return expires() != nullptr && expires()->RelocateBucket(cursor, relocator);
  }

  // ---- Lanes
  size_t page_count() const { return pages_.size(); }
  // Adds the changes of a lane, and resets them.
  void Merge(Ledger* changes);

 private:
  friend class Keyspace;

  struct Page {
    Table tables[kPageSlots];
    uint64_t entry_bytes[kPageSlots] = {};
  };

  // kSlots / shard_count by multiplication: exact for all slots.
  uint32_t LocalOf(uint16_t slot) const { return static_cast<uint32_t>((slot * reciprocal_) >> 32); }
  uint16_t SlotOf(uint32_t local) const { return static_cast<uint16_t>(local * shard_count_ + shard_index_); }
  bool HasSlot(uint16_t slot) const { return SlotOf(LocalOf(slot)) == slot; }
  bool whole() const { return shard_count_ == kSlots; }
  bool MayUse(uint16_t slot) const {
    return KeyspaceLane::current_slots() == nullptr || KeyspaceLane::current_slots()->Holds(SlotOf(LocalOf(slot)));
  }
  Ledger& CurrentLedger() { return InLane() ? KeyspaceLane::current()->LedgerOf(this) : ledger_; }
  ExpiryIndex* expires() const { return LoadShared(expires_); }
  Page* PageOf(uint32_t local) const { return LoadShared(pages_[local / kPageSlots]); }
  Page* AddPage(uint32_t local, Ledger& ledger);
  void FreePage(uint32_t page);
  const Table& SlotTable(uint16_t slot) const {
    const uint32_t local = LocalOf(slot);
    const Page* page = PageOf(local);
    return page == nullptr ? kEmptyTable : page->tables[local % kPageSlots];
  }
  // For a slot that has a page.
  Table& MutableTable(uint16_t slot) {
    const uint32_t local = LocalOf(slot);
    return PageOf(local)->tables[local % kPageSlots];
  }
  // Chooses pages by `r`, in proportion to their keys or expiring keys, of which there must be some.
  struct RankInPage {
    uint32_t page;
    uint64_t rank;
  };
  void RandomPages(uint64_t r, bool expiring, std::span<RankInPage> chosen) const;
  // The table that has the key of this rank. In a lane it is claimed, and null if it is taken or has become empty.
  const Table* TableAt(RankInPage place) const;
  // Shows the entries of so many random buckets, without reading them.
  void SampleBuckets(uint64_t* r, size_t buckets, bool expiring, absl::FunctionRef<void(const Entry*)> fn) const;
  // The first local slot from `local` on that holds keys; locals_ if there is none.
  uint32_t NextOccupied(uint32_t local) const;
  void InsertIntoTable(Ledger& ledger, const Key& key, Entry* entry);
  [[noreturn]] static void MissingKey();
  void BeforeKeyChange(const Key& key, const Entry* entry) {
    if (observer_ != nullptr) [[unlikely]]
      observer_->BeforeKeyChange(key, *entry);
  }
  void AfterKeyChange(const Key& key, const Entry* entry) {
    if (observer_ != nullptr) [[unlikely]]
      observer_->AfterKeyChange(key, *entry);
  }
  // What the indexes know of an entry.
  struct Indexed {
    Indexed() = default;
    explicit Indexed(Entry* e)
        : entry(e),
          expire_at(e->expire_at()),
          part_due(e->type() == ValueType::kHash ? Hash(*e).NextDue() : kNoExpiry) {
      if (e->type() == ValueType::kStream) ReadStream();
      if (e->type() == ValueType::kModule) ReadModule();
    }
    void ReadModule();
    void ReadStream();
    Entry* entry = nullptr;  // null: there is none
    UnixMillis expire_at = kNoExpiry;
    UnixMillis part_due = kNoExpiry;
    uint8_t level = 0;     // for LevelCensus; 0 below kGroupLevel
    bool unswept = false;  // it is a stream with abandoned pending entries
  };
  // Below 0 it wraps around, and back again. The slot has a page.
  void CountEntryBytes(Ledger& ledger, uint16_t slot, uint64_t more) {
    if (more == 0) return;
    const uint32_t local = LocalOf(slot);
    PageOf(local)->entry_bytes[local % kPageSlots] += more;
    ledger.entry_bytes += more;
    ledger.totals->entry_bytes += more;
  }
  // Keeps the indexes and their sum in step.
  void UpdateIndexes(const Key& key, const Indexed& before, const Indexed& after);
  void UpdateExpiryIndex(const Key& key, const Indexed& before, const Indexed& after);
  void UpdateRareIndexes(const Key& key, const Indexed& before, const Indexed& after);
  // Notes that a table has got its first key (1), or lost its last one (-1).
  void FlipOccupied(Ledger& ledger, uint32_t local, int change);

  static const Table kEmptyTable;

  const uint32_t shard_index_;
  const uint32_t shard_count_;
  const uint64_t reciprocal_;
  const uint32_t locals_;
  std::vector<Page*> pages_;  // Lanes add pages, and leave empty ones to Merge.
  KeyObserver* observer_ = nullptr;
  ExpiryIndex* expires_ = nullptr;  // owned; created for the first key with a time to live
  alignas(64) Ledger ledger_;       // apart from what other threads read
  bool listed_ = false;             // in Keyspace::used_databases
  KeyspaceTotals sum_of_its_own_;
  // Among lanes, this guards the next four members, and the creation of pages and of the expiry index.
  mutable Latch latch_;
  DueIndex part_expires_;
  DueIndex unswept_;  // all are due at once
  uint64_t partly_expiring_streams_ = 0;
  LevelCensus level_census_;
  uint32_t free_page_ = 0;
  // Versions have 16 bits: a bucket must not keep one until it comes round. All buckets are of the last `age_` versions
  // before this one, or of this one. A snapshot that has become whole makes that 0; where one after another is
  // cancelled, buckets take the version of now in passing, some at each beginning (Refresh).
  uint32_t age_ = 0;
  Walk refresh_;
  uint32_t refresh_age_ = 0;  // versions since the refreshing began
  void Refresh(size_t buckets);
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_DATABASE_H_

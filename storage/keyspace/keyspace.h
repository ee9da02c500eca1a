// The tables of a shard: for each database one small table a slot, and an index of the keys with a time to live.
//
// Nothing here knows of logs, events or clocks: those are in storage/shard.
// Thread: the shard's, except for the Peek functions. A database that has been detached may be freed on another thread.
#ifndef SKEIN_STORAGE_KEYSPACE_KEYSPACE_H_
#define SKEIN_STORAGE_KEYSPACE_KEYSPACE_H_

#include <algorithm>
#include <atomic>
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
#include "storage/keyspace/expiry_bounds.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/key_observer.h"
#include "storage/keyspace/level_census.h"
#include "storage/keyspace/table.h"

namespace skein::storage {

class Reclaimer;  // memory that is no longer part of the data, but not yet free

// What a Keyspace keeps track of for all its databases, so that empty ones cost nothing.
struct KeyspaceTotals {
  uint64_t entry_bytes = 0;
  uint64_t allocated_bytes = 0;
  bool has_unlisted = false;  // Keyspace::used_databases is out of date
};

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
  // Whether this very entry, which is not read, is still the one of a key with this slot and hash.
  bool Holds(uint16_t slot, uint64_t hash, const Entry* entry) const {
    return static_cast<bool>(SlotTable(slot).FindEntry(hash, entry));
  }
  // Where its entry stands, for Edit; false: there is none.
  Table::Position Locate(const Key& key) const { return SlotTable(key.slot).Find(key.hash, key.bytes); }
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
    Table::BeforeBucketChange(at.head, &context_);
    Entry* const old = at.entry();
    BeforeKeyChange(key, old);
    const Indexed before(old);
    const size_t usage = old->memory_usage();
    Entry* const fresh = change(old);
    const size_t fresh_usage = fresh->memory_usage();
    CountEntryBytes(key.slot, fresh_usage - usage);
    sum_->allocated_bytes += fresh != old ? fresh_usage : fresh_usage - std::min(usage, fresh_usage);
    if (fresh != old) MutableTable(key.slot).Replace(at, fresh, &context_, EntryOps::SizeOf(fresh));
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
    const Page* const page = LoadShared(pages_[local / kPageSlots].page);
    return page == nullptr ? nullptr : &page->tables[local % kPageSlots];
  }
  // See TableContext::retired.
  void set_retired(RetiredMemory* retired) { context_.retired = retired; }

  // Prefetches what inserting the key touches besides its bucket. Best after a Prefetcher has run.
  void PrefetchForInsert(const Key& key, bool expires) const;

  // ---- All keys ----------------------------------------------------------------------------------------------------
  uint64_t size() const { return keys_; }
  uint64_t size_in_slot(uint16_t slot) const { return HasSlot(slot) ? SlotTable(slot).size() : 0; }
  // The first slot from `slot` on that has keys, or kSlots. `slot` may belong to another shard, or be kSlots.
  uint16_t NextSlotWithKeys(uint16_t slot) const;
  // Of its entries with their values, without the table.
  uint64_t bytes_in_slot(uint16_t slot) const;
  uint64_t expiring() const { return expires_.size(); }
  // The mean of the expiry times; 0 if there are none.
  UnixMillis mean_expiry() const;
  // A cursor has the slot in its low 14 bits, and a position in the slot's table above.
  static constexpr int kScanPositionBits = 20, kScanCursorBits = 14 + kScanPositionBits;
  // See Shard::Scan. `only_slot` belongs to this shard, or is kNoSlot. In a table with more buckets than positions, a
  // call continues past `count` to the next position, which by default adds at most a millionth of the table.
  uint64_t Scan(uint64_t cursor, size_t count, uint16_t only_slot, const std::function<void(const Entry&)>& fn,
                int position_bits = kScanPositionBits) const;
  // Whether a scan of one slot that has come to `cursor` is past the place of a key with this hash.
  static bool ScanHasPassed(uint64_t cursor, uint64_t hash);
  // Up to `limit` entries of a slot. The work stays small for a caller that deletes them and asks again.
  void ForEachInSlot(uint16_t slot, size_t limit, const std::function<void(const Entry&)>& fn) const;
  // Finds the keys that have expired.
  ExpiryBounds& expiry_bounds() { return expiry_bounds_; }
  // The entries of which a part goes by itself (fields of hashes, messages of producers), in the order in which they
  // do.
  uint64_t partly_expiring() const { return part_expires_.size(); }
  uint64_t partly_expiring_hashes() const { return part_expires_.size() - partly_expiring_streams_; }
  const LevelCensus& level_census() const { return level_census_; }
  DueIndex::Due part_due_after(const DueIndex::Due& due) const { return part_expires_.After(due); }
  // A stream with abandoned pending entries (storage/keyspace/pending_entries.h); null if there is none.
  const Entry* unswept_stream() const { return unswept_.After({}).entry; }
  // An entry chosen about evenly by the random number `r`, null if there are none.
  const Entry* Random(uint64_t r) const;
  // Shows up to `count` entries that `r` chooses, one at least if there are any; `expiring`: of those with a time to
  // live. Their memory is fetched together, so one large sample costs less than several small ones.
  void Sample(uint64_t r, size_t count, bool expiring, absl::FunctionRef<void(const Entry&)> fn) const;

  // ---- Memory
  // --------------------------------------------------------------------------------------------------------- Bytes of
  // entries, values and tables.
  uint64_t bytes() const {
    return entry_bytes_ + context_.bytes + index_context_.bytes + part_expires_.bytes() + unswept_.bytes();
  }
  // It is no longer part of what *sum is about.
  void LeaveSum() {
    sum_->entry_bytes -= entry_bytes_;
    sum_ = &sum_of_its_own_;
    level_census_.Leave();
  }
  // After LeaveSum: it is counted in these, as in the constructor.
  void JoinSum(KeyspaceTotals* sum, LevelTotals* level_totals) {
    sum_ = sum;
    sum_->entry_bytes += entry_bytes_;
    level_census_.Join(level_totals);
  }
  // Of the tables, and of the index of expiring keys.
  const TableContext& context() const { return context_; }
  const TableContext& index_context() const { return index_context_; }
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
  uint16_t version() const { return context_.version; }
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
  bool RelocateIndexBucket(uint32_t index, Relocator* relocator);

 private:
  friend class Keyspace;

  static constexpr uint32_t kPageSlots = 64;
  struct Page {
    Table tables[kPageSlots];
    uint64_t entry_bytes[kPageSlots] = {};
  };
  // A page with its summary, which says what is worth a look without touching the tables.
  struct PageRef {
    Page* page = nullptr;
    uint64_t occupied = 0;  // bit i: table i holds keys
    uint64_t keys = 0;
  };

  // kSlots / shard_count by multiplication: exact for all slots.
  uint32_t LocalOf(uint16_t slot) const { return static_cast<uint32_t>((slot * reciprocal_) >> 32); }
  uint16_t SlotOf(uint32_t local) const { return static_cast<uint16_t>(local * shard_count_ + shard_index_); }
  bool HasSlot(uint16_t slot) const { return SlotOf(LocalOf(slot)) == slot; }
  bool whole() const { return shard_count_ == kSlots; }
  const Table& SlotTable(uint16_t slot) const {
    const uint32_t local = LocalOf(slot);
    const Page* page = pages_[local / kPageSlots].page;
    return page == nullptr ? kEmptyTable : page->tables[local % kPageSlots];
  }
  // For a slot that has a page.
  Table& MutableTable(uint16_t slot) {
    const uint32_t local = LocalOf(slot);
    return pages_[local / kPageSlots].page->tables[local % kPageSlots];
  }
  // Fills `tables`, each chosen by `r` in proportion to its keys; there are some.
  void RandomTables(uint64_t r, std::span<const Table*> tables) const;
  // The first local slot from `local` on that holds keys; locals_ if there is none.
  uint32_t NextOccupied(uint32_t local) const;
  void InsertIntoTable(const Key& key, Entry* entry);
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
  void CountEntryBytes(uint16_t slot, uint64_t more) {
    if (more == 0) return;
    const uint32_t local = LocalOf(slot);
    pages_[local / kPageSlots].page->entry_bytes[local % kPageSlots] += more;
    entry_bytes_ += more;
    sum_->entry_bytes += more;
  }
  // Keeps the indexes and their sum in step.
  void UpdateIndexes(const Key& key, const Indexed& before, const Indexed& after);
  void UpdateIndex(Table* index, uint64_t hash, Entry* before, Entry* after);

  static const Table kEmptyTable;

  const uint32_t shard_index_;
  const uint32_t shard_count_;
  const uint64_t reciprocal_;
  const uint32_t locals_;
  std::vector<PageRef> pages_;
  KeyObserver* observer_ = nullptr;
  alignas(64) uint64_t keys_ = 0;  // apart from what other threads read
  uint64_t entry_bytes_ = 0;
  KeyspaceTotals* sum_;
  bool listed_ = false;  // in Keyspace::used_databases
  KeyspaceTotals sum_of_its_own_;
  TableContext context_;
  // The index has a version of its own, which nobody saves: it holds nothing that the tables do not.
  TableContext index_context_;
  Table expires_;
  ExpiryBounds expiry_bounds_{&expires_, &index_context_.bytes};
  DueIndex part_expires_;
  DueIndex unswept_;  // all are due at once
  uint64_t partly_expiring_streams_ = 0;
  LevelCensus level_census_;
  __int128 expiry_sum_ = 0;
  uint32_t free_page_ = 0;
  // Versions have 16 bits: a bucket must not keep one until it comes round. All buckets are of the last `age_` versions
  // before this one, or of this one. A snapshot that has become whole makes that 0; where one after another is
  // cancelled, buckets take the version of now in passing, some at each beginning (Refresh).
  uint32_t age_ = 0;
  Walk refresh_;
  uint32_t refresh_age_ = 0;  // versions since the refreshing began
  void Refresh(size_t buckets);
};

class BackgroundFree;

class Keyspace {
 public:
  // `background` frees what is large, and outlives this; null: Reclaim does.
  Keyspace(uint32_t databases, uint32_t shard_index, uint32_t shard_count, BackgroundFree* background);
  ~Keyspace();
  Keyspace(const Keyspace&) = delete;
  Keyspace& operator=(const Keyspace&) = delete;

  uint32_t databases() const { return static_cast<uint32_t>(databases_.size() / 2); }
  DatabaseIds database_ids() const { return DatabaseIds(databases()); }
  // Here and below, a database is given by its ID (storage/base/database_id.h).
  Database& db(uint32_t i) { return *databases_[DatabaseIndex(i)]; }
  const Database& db(uint32_t i) const { return *databases_[DatabaseIndex(i)]; }
  uint32_t shard_index() const { return shard_index_; }
  uint32_t shard_count() const { return shard_count_; }
  bool OwnsSlot(uint16_t slot) const { return slot < kSlots && slot % shard_count_ == shard_index_; }
  // Like Database::size_in_slot and Database::Scan, but the slot may belong to another shard.
  uint64_t KeyCountInSlot(uint32_t i, uint16_t slot) const { return OwnsSlot(slot) ? db(i).size_in_slot(slot) : 0; }
  uint64_t Scan(uint32_t i, uint64_t cursor, size_t count, uint16_t only_slot,
                const std::function<void(const Entry&)>& fn) const {
    if (only_slot != kNoSlot && KeyCountInSlot(i, only_slot) == 0) return 0;
    return db(i).Scan(cursor, std::max<size_t>(count, 1), only_slot, fn);
  }
  // In the order of database_ids(). The others are empty, and so may some of these be. Valid until the keyspace
  // changes.
  std::span<const uint32_t> used_databases() const {
    if (totals_.has_unlisted) ListUsed();
    return used_;
  }
  // For a thread without the shard's lock, which may give it to a Prefetcher until its section ends. Null: not now.
  const Database* PeekDatabase(uint32_t i, const EpochReader::Section& /*section*/) const {
    return exclusive_.load(std::memory_order_acquire) ? nullptr : databases_[DatabaseIndex(i)].get();
  }
  // While it lives, no such thread reads the keyspace. Only the outermost one waits.
  class Exclusive {
   public:
    explicit Exclusive(Keyspace* keyspace) : flag_(keyspace->exclusive_), nested_(flag_.exchange(true)) {
      if (!nested_) WaitForReaders();
    }
    ~Exclusive() { flag_.store(nested_, std::memory_order_release); }
    Exclusive(const Exclusive&) = delete;
    Exclusive& operator=(const Exclusive&) = delete;

   private:
    std::atomic<bool>& flag_;
    const bool nested_;
  };

  // See Shard::ObserveKeys.
  void set_observer(KeyObserver* observer) { observer_ = db(0).observer_ = observer; }
  void AnnounceReplaced(uint32_t id) {
    if (observer_ == nullptr || id != 0) return;
    db(0).observer_ = observer_;
    observer_->OnDatabaseReplaced();
  }

  void Swap(uint32_t a, uint32_t b);
  // Empties a database at once and returns what it held, to be given to FreeLater in the end.
  std::unique_ptr<Database> Detach(uint32_t db);
  // Replaces an empty database, which no snapshot uses, with one detached from a keyspace of the same slots.
  void Attach(uint32_t db, std::unique_ptr<Database> detached);
  // Frees a small one here and now, another one through the reclaimer.
  void FreeLater(std::unique_ptr<Database> detached);
  // Frees an entry that is in no table, a large one through the reclaimer.
  void FreeLater(Entry* entry);

  // All databases.
  uint64_t live_bytes() const;
  // The same, and what the reclaimer still holds.
  uint64_t bytes() const { return live_bytes() + reclaiming_bytes(); }
  // The entries of all databases, without their tables. Costs nothing to ask.
  uint64_t entry_bytes() const { return totals_.entry_bytes; }
  // Roughly the bytes that writes have allocated for entries and values so far. Only grows.
  uint64_t allocated_bytes() const { return totals_.allocated_bytes; }
  // What the LevelCensus of all databases counts. Any thread.
  const LevelTotals& level_totals() const { return level_totals_; }
  // Bytes that wait to be freed.
  uint64_t reclaiming_bytes() const;
  // Frees a bounded amount of what waits and is not the background thread's; true if more is left.
  bool Reclaim();
  Reclaimer* reclaimer() const { return reclaimer_.get(); }

 private:
  std::unique_ptr<Database> NewDatabase(uint32_t id);
  void ListUsed() const;

  mutable KeyspaceTotals totals_;
  mutable std::vector<uint32_t> used_;
  RetiredMemory retired_;
  LevelTotals level_totals_;
  // From here on, members rarely change.
  alignas(64) std::atomic<bool> exclusive_{false};
  const uint32_t shard_index_;
  const uint32_t shard_count_;
  std::vector<std::unique_ptr<Database>> databases_;
  std::unique_ptr<Reclaimer> reclaimer_;
  KeyObserver* observer_ = nullptr;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_KEYSPACE_H_

// A storage shard: one partition of a node's data (`shard = slot mod count`), with its databases and its log.
//
// Thread: the holder of the node's lock for it; nothing here is thread-safe. During recovery a recovery thread owns it.
//
// Everything that changes data goes through the effect methods below. An effect is deterministic (absolute times, no
// random choice); it changes the tables, appends itself to the open record of the log, and tells the observers, in that
// one place. Commands decide *which* effects; recovery and replicas apply the same effects from a record's body through
// `ApplyRecord`, so there is one code path that changes data.
#ifndef SKEIN_STORAGE_SHARD_SHARD_H_
#define SKEIN_STORAGE_SHARD_SHARD_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/base/types.h"
#include "storage/keyspace/access.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/limits.h"
#include "storage/keyspace/stream_id.h"
#include "storage/log/deferred_effects.h"
#include "storage/log/effect.h"
#include "storage/rdb/item.h"
#include "storage/shard/evictor.h"
#include "storage/shard/expiry_schedule.h"
#include "storage/shard/pinned_slots.h"
#include "storage/shard/slot_guard.h"
#include "storage/shard/snapshot.h"
#include "storage/shard/use_hints.h"

namespace skein::storage {

struct AppliedEffect;  // storage/shard/effect_rows.h, as the next
struct EffectRow;
class BackgroundFree;
class EffectListener;          // storage/shard/effect_listener.h
enum class ListEnd : uint8_t;  // storage/keyspace/list.h
enum class Verb : uint8_t;     // storage/shard/effect_rows.h
class Keyspace;
class Log;
enum class ModuleId : uint8_t;
class ModuleValue;
class Prefetcher;
struct ScoredMember;  // storage/values/sorted_block.h
class SortedTree;     // storage/values/sorted_tree.h
class Snapshot;       // the shard's side of a running one

class SlotExport;       // storage/shard/slot_export.h
class SlotImport;       // storage/shard/slot_import.h
struct StreamCounters;  // storage/keyspace/stream.h
struct ConsumerTimes;   // storage/keyspace/consumer_group.h, as the next two
struct Delivery;
struct GroupPosition;
struct ProducedMessage;  // storage/keyspace/stream_producers.h, as the next
struct ProducerSettings;

// One change of one key, or of a whole database (`key` empty, slot kNoSlot), as observers see it.
struct Change {
  uint32_t db;
  uint16_t slot;
  std::string_view key;
  // The name of the keyspace event as Redis publishes it: "set", "del", "expire", "expired", "rename_from", "append", …
  std::string_view event;
  // Whether the key exists after the change.
  bool exists;
};

// Names a consumer group of the stream at `key`.
struct GroupRef {
  uint32_t db;
  const Key& key;
  std::string_view name;
};

// The one mutation hook. Called on the shard's thread, after the change is in the tables and in the log buffer, before
// the command's reply leaves. Observers must not change the shard.
class MutationObserver {
 public:
  virtual ~MutationObserver() = default;
  virtual void OnChange(const Change& change) = 0;
  // An event that changes nothing by itself: "keymiss", or "new" before the change that creates the key.
  virtual void OnKeyEvent(uint32_t /*db*/, std::string_view /*key*/, std::string_view /*event*/) {}
  // A pending entry of the stream may now be claimed earlier than before. This has no keyspace event.
  virtual void OnClaimable(const Change& /*change*/) {}
  // The function libraries are these now; also when they are loaded.
  virtual void OnLibraries(const Libraries& /*libraries*/) {}
};

// An effect that computes a key's new value from other keys (formulas.h). The shard logs it in place of a large value
// if every copy will get the same result.
struct Formula {
  Verb verb;
  std::span<const std::string_view> words;    // after the key
  std::span<const std::string_view> sources;  // the keys among them
};

struct ShardOptions {
  uint32_t index = 0;
  uint32_t count = 1;
  uint32_t databases = 16;
  // Frees flushed tables and large values on its thread; may serve many shards, and outlives them. Null: Housekeep
  // frees them in steps.
  BackgroundFree* background_free = nullptr;
  ValueLimits limits = {};
};

class Shard {
 public:
  // `log` outlives the shard; null: nothing is logged and LSNs stay 0.
  Shard(const ShardOptions& options, Log* log);
  ~Shard();
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  uint32_t index() const { return options_.index; }
  uint32_t databases() const { return options_.databases; }
  Log* log() const { return log_; }
  // From now on changes go to this one, whose LSNs go on from the other's; null: nowhere. Not inside a bracket.
  void SetLog(Log* log) { log_ = log; }
  void AddObserver(MutationObserver* observer);
  // Not inside a bracket.
  void AddListener(std::unique_ptr<EffectListener> listener);
  // Whether observers get the event "new". Default false.
  void set_reports_new_keys(bool yes) { reports_new_keys_ = yes; }
  // Passes the event to MutationObserver::OnKeyEvent.
  void ReportKeyEvent(uint32_t db, uint16_t slot, std::string_view key, std::string_view event);

  // ---- The bracket of a command -------------------------------------------------------------------------------------
  // Every command, and every slice of active expiry, runs between Begin and End. `now` is the command's clock: every
  // expiry decision inside it uses this one value. All effects inside one bracket are one record.
  // `admitted`: MayWrite has been asked. If not (a read), keys whose time has passed are not deleted while the snapshot
  // has no room, only reported absent.
  void Begin(UnixMillis now, bool admitted = true) {
    now_ = now;
    // What deletes saves a bucket first.
    deletes_expired_ = decides_expiry_ && (admitted || snapshot_ == nullptr || !SnapshotDelaysExpiry());
  }
  // Lets the shard read the large ones among these arguments with CopyOnce, unless they are keys. They must be on the
  // heap and stay there until End.
  void AddDisposable(std::span<const std::string_view> arguments);
  bool IsDisposable(std::string_view bytes) const { return deferred_ != nullptr && deferred_->IsDisposable(bytes); }
  // Closes the record. The end LSN of the record, or 0 if the command changed nothing.
  Lsn End();
  UnixMillis now() const { return now_; }
  SlotGuard& slot_guard() { return slot_guard_; }

  // ---- Lookup
  // Adds the memory that Find(db, key) will read.
  void Prefetch(uint32_t db, const Key& key, Prefetcher* prefetcher) const;
  // Prefetches a field of a hash or a member of a set, after its key: what leads to it, then itself.
  struct FieldHint {
    const char* piece = nullptr;          // of the hash, that would hold it; null: the key holds none
    const SortedTree* members = nullptr;  // a large sorted set; null: the key holds none
    uint64_t hash = 0;
  };
  FieldHint PrefetchPiece(uint32_t db, const Key& key, std::string_view field) const;
  static void PrefetchField(const FieldHint& hint);

  // The live entry of `key`, or null. A key whose time has passed is deleted (effect DEL, event "expired") if this
  // shard decides expiry (see set_decides_expiry and Begin), and is reported absent in any case. `touch` updates access
  // data (LRU/LFU). The pointer is valid until the next effect on this key or End().
  enum class Touch : uint8_t { kYes, kNo };
  Entry* Find(uint32_t db, const Key& key, Touch touch = Touch::kYes);

  // Primaries and stand-alone nodes decide expiry; replicas wait for the primary's DEL. Default true.
  void set_decides_expiry(bool yes) { decides_expiry_ = deletes_expired_ = yes; }
  bool decides_expiry() const { return decides_expiry_; }
  // Whether a running snapshot has no room for the deletions of a read: see Begin.
  bool SnapshotDelaysExpiry() const;

  // A command that iterates cannot delete the expired keys and hash fields that it omits, and reports them here. If
  // set_deletes_omitted is on, End deletes them, so that a successor with a slower clock cannot show them again.
  void OmitExpired(uint32_t db, const Entry& entry, std::optional<std::string_view> field = std::nullopt);
  // IsExpired, followed by OmitExpired if it is.
  bool OmitIfExpired(uint32_t db, const Entry& entry);
  void set_deletes_omitted(bool yes) { deletes_omitted_ = yes; }

  // ---- Effects -----------------------------------------------------------------------------------------------------
  // `event` is the keyspace event's name, for observers here and on replicas. Body forms (what the log holds) in
  // quotes.
  //
  // "SET key value [PXAT ms]": the key holds this string, of whatever type it was before. Integers that Redis would
  // store as such get the int encoding. With the event "set" and an expiry observers also see "expire", as in Redis.
  void SetString(uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at, std::string_view event);
  // As SetString without an expiry, for `size` bytes that `compute` writes, if possible straight into the key's new
  // memory. It may read the key's old value.
  void SetComputedString(uint32_t db, const Key& key, size_t size, absl::FunctionRef<void(char*)> compute,
                         const Formula& formula);
  // As SetString with a number; keeps the expiry. "SET key value KEEPTTL".
  void SetInteger(uint32_t db, const Key& key, int64_t value, std::string_view event);
  // Replaces the string and keeps the expiry. "SET key value KEEPTTL".
  void SetStringKeepExpiry(uint32_t db, const Key& key, std::string_view value, std::string_view event,
                           const Formula* formula = nullptr);
  // "APPEND key suffix". Returns the new length. The caller has checked type and size limit; creates the key.
  size_t AppendString(uint32_t db, const Key& key, std::string_view suffix);
  // "SETRANGE key offset bytes"; pads with zero bytes. Returns the new length.
  size_t SetRange(uint32_t db, const Key& key, size_t offset, std::string_view bytes,
                  std::string_view event = "setrange");
  // "DEL key". False if there is no such key (expired ones count as there is none, but are deleted). A large value is
  // freed on the background thread, whatever `lazy` says.
  bool Delete(uint32_t db, const Key& key, std::string_view event, bool lazy);
  // "PEXPIREAT key ms". The caller has made sure the key exists. A time in the past is the caller's to turn into
  // Delete.
  void SetExpiry(uint32_t db, const Key& key, UnixMillis at);
  // "PERSIST key". False if the key has no expiry.
  bool ClearExpiry(uint32_t db, const Key& key);
  // "RENAME from to": `from` exists; what `to` held goes; value and expiry move. Both in this shard. Nothing if equal.
  void Rename(uint32_t db, const Key& from, const Key& to);
  // "MOVE key db": `key` exists in db and not in `to_db`.
  void Move(uint32_t db, const Key& key, uint32_t to_db);
  // "COPY from to DB n REPLACE": a copy with the expiry. `from` exists and is not `to`.
  void Copy(uint32_t db, const Key& from, uint32_t to_db, const Key& to);
  // "RESTORE key ms payload": the key holds the value of `value`, an entry of another type than a string, which this
  // takes, whatever it held before. `payload` is that value as DUMP writes it, if EveryReleaseReads or
  // CanDowngradePayload; empty: this writes it. 0 ms: no expiry.
  void Restore(uint32_t db, const Key& key, Entry* value, UnixMillis expire_at, std::string_view event,
               std::string_view payload = {});
  // The same for a string. `decoded`: `value` is not a view of the payload, and the log may read it with CopyOnce. Such
  // a string is logged as a payload, and others as by SetString.
  void RestoreString(uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at, bool decoded,
                     std::string_view payload);
  // As Restore without an expiry, for a result. `formula` may be null.
  void StoreResult(uint32_t db, const Key& key, Entry* value, std::string_view event, const Formula* formula);

  // ---- Hashes. The key holds one, or is not there; it goes with its last field. `words` are no views of it.
  // "HSET key field value ...": sets them, without a time to go at. How many are new.
  uint64_t HashSet(uint32_t db, const Key& key, std::span<const std::string_view> words, std::string_view event);
  // "HSETKEEP key field value ...": the same, but a field that has a time keeps it.
  void HashSetKeepExpiry(uint32_t db, const Key& key, std::span<const std::string_view> words, std::string_view event);
  // "HDEL key field ...": of those that are there. How many went.
  uint64_t HashDelete(uint32_t db, const Key& key, std::span<const std::string_view> fields, std::string_view event);
  // "HPEXPIREAT key ms field ...": those that are there go at this time. "HPERSIST key field ...": never.
  void HashExpire(uint32_t db, const Key& key, UnixMillis at, std::span<const std::string_view> fields,
                  std::string_view event);
  void HashPersist(uint32_t db, const Key& key, std::span<const std::string_view> fields, std::string_view event);
  // Deletes those of the fields whose time has passed, if this shard decides expiry (as Find does with keys):
  // HashDelete with the event "hexpired". A command calls it before it looks at fields that it is about to change, or
  // after its reply: what it has found of the hash is gone. `key` and `fields` are no views of it.
  void ExpireFields(uint32_t db, const Key& key, std::span<const std::string_view> fields);

  // ---- Sets. The key holds one, or is not there; it goes with its last member. `members` are no views of it.
  // "SADD key member ...": puts them in, if one at least is new. How many are.
  uint64_t SetAdd(uint32_t db, const Key& key, std::span<const std::string_view> members, std::string_view event);
  // "SREM key member ...": of those that are there. How many went.
  uint64_t SetRemove(uint32_t db, const Key& key, std::span<const std::string_view> members, std::string_view event);

  // ---- Lists. The key holds one, or is not there; it goes with its last element. Indexes are counted from 0. Elements
  // that these are given are no views of the list.
  // "LPUSH key element ...", "RPUSH key element ...": one after the other. How many there are then.
  uint64_t ListPush(uint32_t db, const Key& key, ListEnd end, std::span<const std::string_view> elements);
  // "LPOP key count", "RPOP key count": takes out so many, or all if there are no more.
  void ListPop(uint32_t db, const Key& key, ListEnd end, uint64_t count);
  // "LSET key index element", "LINSERT key index element": which stands there then. Nothing where there is no such
  // place.
  void ListSet(uint32_t db, const Key& key, uint64_t index, std::string_view element);
  void ListInsert(uint32_t db, const Key& key, uint64_t index, std::string_view element);
  // "LREM key count element": takes out the first that are equal, below 0 the last ones, at 0 all. How many went.
  uint64_t ListRemove(uint32_t db, const Key& key, int64_t count, std::string_view element);
  // "LTRIM key first last": leaves those from the one to the other, both included.
  void ListTrim(uint32_t db, const Key& key, uint64_t first, uint64_t last);

  // ---- Sorted sets. The key holds one, or is not there; it goes with its last member. `members` are no views of it.
  // "ZADD key score member ...": they have these scores, which are numbers. Nothing without members.
  void SortedSetAdd(uint32_t db, const Key& key, std::span<const ScoredMember> members, std::string_view event);
  // "ZREM key member ...": of those that are there. How many went.
  uint64_t SortedSetRemove(uint32_t db, const Key& key, std::span<const std::string_view> members,
                           std::string_view event);
  // "ZREMRANGEBYRANK key first last": those of the ranks [begin, end) that there are.
  void SortedSetRemoveRange(uint32_t db, const Key& key, uint64_t begin, uint64_t end, std::string_view event);

  // ---- Streams. The key holds one, or is not there; it stays when its last entry goes.
  // "XADD key id field value ...": a new last entry. Nothing unless `id` is above the stream's last id.
  void StreamAdd(uint32_t db, const Key& key, StreamId id, std::span<const std::string_view> words);
  // "XDEL key id ...": of those that are there. How many went.
  uint64_t StreamDelete(uint32_t db, const Key& key, std::span<const StreamId> ids);
  // "XTRIMRUNS key index count ...": removes runs of entries, which ascend and do not overlap. Unlike XDEL, it leaves
  // the highest deleted id as it is. Nothing if a run ends behind the last entry.
  struct StreamRun {
    uint64_t index, count;
  };
  void StreamTrimRuns(uint32_t db, const Key& key, std::span<const StreamRun> runs);
  // "XTRIM key MAXLEN count": leaves so many of the newest entries. Nothing if there are no more.
  void StreamTrim(uint32_t db, const Key& key, uint64_t count);
  // "XSETID key id ENTRIESADDED count MAXDELETEDID id". Nothing if an entry has an id above the new last id.
  void StreamSetCounters(uint32_t db, const Key& key, const StreamCounters& counters);

  // ---- Consumer groups. Except for GroupCreate, these do nothing if the group does not exist. The key's Entry and
  // views of the stream's entries stay valid; views of its groups do not. Observers see only the changes that have a
  // keyspace event. "XGCREATE key group id entries-read": also creates the stream if needed. Nothing if the group
  // exists.
  void GroupCreate(const GroupRef& ref, const GroupPosition& position);
  // "XGSETID key group id entries-read".
  void GroupSetPosition(const GroupRef& ref, const GroupPosition& position);
  // "XGDESTROY key group". A large group is freed in the background.
  void GroupDestroy(const GroupRef& ref);
  // "XGCONSUMER key group consumer seen active [id time count ...]": see ConsumerGroup::PutConsumer.
  void GroupPutConsumer(const GroupRef& ref, std::string_view consumer, const ConsumerTimes& times,
                        std::span<const Delivery> deliveries);
  // "XGDELCONSUMER key group consumer": with its pending entries.
  void GroupDeleteConsumer(const GroupRef& ref, std::string_view consumer);
  // "XGREAD key group consumer time id entries-read [id ...]": the group moves to `position`, and `ids` become pending
  // for the consumer, delivered once. The consumer is created if needed; it was seen at `time`, and active if it got
  // any.
  void GroupRead(const GroupRef& ref, std::string_view consumer, UnixMillis time, const GroupPosition& position,
                 std::span<const StreamId> ids);
  // "XGRELEASE key group id count ...": see ConsumerGroup::Release. The deliveries' times are ignored.
  void GroupRelease(const GroupRef& ref, std::span<const Delivery> deliveries);
  // "XACK key group id ...": of those that are pending. Returns how many were.
  uint64_t GroupAcknowledge(const GroupRef& ref, std::span<const StreamId> ids);
  // "XGACKOLDEST key group count": the same for the stream's `count` oldest entries, without visiting them.
  void GroupAcknowledgeOldest(const GroupRef& ref, uint64_t count);
  // Frees a bounded number of the pending entries that deleted consumers have left behind. This is not an effect, since
  // no command sees them. Not inside a bracket. False: there were none.
  bool SweepPendingEntries();
  // Adds to Stream::pending_ranges of a key that holds a stream with groups. This is not an effect either.
  void GroupsNotePending(uint32_t db, const Key& key, std::span<const StreamIdRange> ranges);
  // Sets when a consumer was last seen. Like the access time of a key, this is not an effect and is not logged, so that
  // polling an idle stream causes no disk writes.
  void GroupTouchConsumer(const GroupRef& ref, std::string_view consumer, UnixMillis time);

  // ---- Idempotent producers. These do nothing unless the key holds a stream, and observers see none of them.
  // "XIDMPSET key seconds messages added duplicates". If the limits change, all messages are forgotten.
  void ProducersSet(uint32_t db, const Key& key, const ProducerSettings& settings);
  // "XIDMPADD key producer message id": see StreamProducers::Record.
  void ProducersRecord(uint32_t db, const Key& key, const ProducedMessage& message, StreamId id);
  // "XIDMPEXPIRE key time most": see StreamProducers::Expire.
  void ProducersExpire(uint32_t db, const Key& key, UnixMillis time, uint64_t most);

  // ---- Module types (storage/modules/module_type.h). The key holds a value of this type, or is not there.
  // Logs the type's effect with `words`, and calls `change`, which must do the same as the effect's `apply`.
  void ChangeModuleValue(uint32_t db, const Key& key, ModuleId id, size_t effect,
                         std::span<const std::string_view> words, std::string_view event,
                         absl::FunctionRef<void(ModuleValue&)> change);
  // Whether the log, a slot migration or a listener reads the arguments of effects.
  bool RecordsEffects() const { return export_ != nullptr || (log_ != nullptr && !applying_) || !listeners_.empty(); }

  // "FLUSHDB" / "FLUSHALL" of this shard. Tables are detached at once; freed in the background if `lazy`. Returns how
  // many keys went.
  uint64_t FlushDb(uint32_t db, bool lazy);
  uint64_t FlushAll(bool lazy);
  // "SWAPDB a b".
  void SwapDb(uint32_t a, uint32_t b);

  // ---- Function libraries, of shard kLibraryShard. Every source has a name. FlushAll leaves them.
  const Libraries& libraries() const { return libraries_; }
  // "LIBSET source ...": they take the place of those with their names.
  void SetLibraries(std::span<const std::string_view> sources);
  // "LIBRESET [source ...]": they take the place of all.
  void ResetLibraries(std::span<const std::string_view> sources);
  // "LIBDEL name". False if there is none.
  bool DeleteLibrary(std::string_view name);

  // Applies the body of a data record (see storage/FORMAT.md): RESP arrays, each an effect in the forms above, `db` the
  // record's database; "SELECT n" switches inside a record. Does not append to the log. An unknown effect or a
  // malformed body is DataLoss, and nothing of the record has been applied. An effect on a key that is not there
  // changes nothing. Not inside a Begin/End bracket; `time` is now() while it runs. Observers see the changes.
  absl::Status ApplyRecord(uint32_t db, UnixMillis time, std::string_view body);
  // The same for several records in order, whose memory is fetched beforehand. `*applied`: how many; after an error,
  // those before the malformed one.
  struct RecordRef {
    uint32_t db;
    UnixMillis time;
    std::string_view body;
  };
  // Called after each effect.
  using OnApplied = std::function<void(const EffectRow&, const AppliedEffect&)>;
  absl::Status ApplyRecords(std::span<const RecordRef> records, size_t* applied, const OnApplied& on_applied = nullptr);
  // For a record's RESTORE. A payload that cannot be read leaves the key as it is: whoever logged it has read it.
  void ApplyRestore(uint32_t db, const Key& key, UnixMillis expire_at, std::string_view payload,
                    std::string_view event);

  // Records are written at this level, or below: what members of the group can read. Effects of a higher one must not
  // come; names of events are left out below level 1.
  void set_level(uint8_t level) { level_ = level; }
  uint8_t level() const { return level_; }
  // The highest that has been written or applied since this shard was made.
  uint8_t highest_level() const { return highest_level_; }
  // The level that a reader of its keys needs; 0 if that is below 3. Any thread.
  uint8_t NeededLevel() const;
  // What small collections may be called from now on.
  void set_limits(const ValueLimits& limits) { options_.limits = limits; }
  const ValueLimits& limits() const { return options_.limits; }

  // ---- Snapshots (storage/shard/snapshot.h)
  // ------------------------------------------------------------------------------- Begins a snapshot of the state
  // after the last record; not inside a bracket. FailedPrecondition if one is running.
  absl::StatusOr<SnapshotStart> BeginSnapshot(const SnapshotOptions& options);
  // The same as soon as no other is running: `begun` is called once, with how it went, now or later, outside of
  // brackets; `before` (may be null) immediately before it begins.
  void QueueSnapshot(SnapshotOptions options, std::function<void(absl::StatusOr<SnapshotStart>)> begun,
                     std::function<void(Shard&)> before = nullptr);
  // Ends that sink's snapshot, as CancelSnapshot; or takes it out of the queue: `begun` is called with Cancelled.
  void CancelSnapshotOf(const SnapshotSink* sink);
  // Saves about `entries` more. Call between commands until it says otherwise than kMore; after kFull, when the budget
  // has room again.
  SnapshotStep StepSnapshot(size_t entries);
  // Ends it: the sink's End is called with Cancelled. Nothing if none is running.
  void CancelSnapshot();
  bool snapshot_running() const { return snapshot_ != nullptr; }
  // Keys saved so far by the running snapshot; 0 without one.
  uint64_t snapshot_saved_keys() const;
  // Bytes that are only kept for the snapshot, and counted in used_bytes: detached databases not yet saved, and the
  // chunk that is being filled. (What its other chunks hold is its budget's.)
  uint64_t snapshot_kept_bytes() const;

  // Whether a write command may start: the log's word (Log::MayWrite: what has failed is said at once), then the
  // snapshot's (Unavailable "room" while twice its budget is on its way).
  absl::Status MayWrite() const { return writes_held_ ? absl::UnavailableError("room") : MayEvict(); }
  // While set, MayWrite says Unavailable: defragmentation has to catch up.
  void set_writes_held(bool yes) { writes_held_ = yes; }
  bool writes_held() const { return writes_held_; }
  // As MayWrite, but regardless of that.
  absl::Status MayEvict() const {
    if (log_ == nullptr && snapshot_ == nullptr) return absl::OkStatus();
    return SlowMayWrite();
  }

  // While it is loading it holds a part of something: snapshots are refused with FailedPrecondition.
  void set_loading(bool yes) { loading_ = yes; }
  bool loading() const { return loading_; }
  // The idle times of loaded items count back from this time. Items without one were last used then.
  void set_loading_time(UnixMillis now) { now_ = now; }
  // Puts a key of a base or an RDB file into the tables: no log, no observers, whatever the key held goes. Not inside a
  // bracket. For recovery and import.
  void LoadItem(const RdbItem& item);
  // The same for several, whose memory is fetched beforehand.
  void LoadItems(std::span<const RdbItem> items);
  // The same for a function library. It touches no table: another thread may load items meanwhile.
  void LoadLibrary(std::string_view source) { PutLibraries({&source, 1}); }
  // Changes (effects on keys; FLUSHALL and FLUSHDB count each key) since start: what save points count.
  uint64_t changes() const { return changes_; }
  // The effects since changes() was `before` count as one.
  void CountAsOneChange(uint64_t before) { changes_ = changes_ == before ? before : before + 1; }

  // ---- Expiry
  // --------------------------------------------------------------------------------------------------------- Deletes
  // keys whose time has passed, looking at about `max_keys`, and as many fields of hashes, those first that were due
  // first. Inside a Begin/End bracket. Returns how many keys went and whether to call again soon. Never called on
  // a shard that does not decide expiry.
  struct ExpireSlice {
    uint32_t expired;
    bool more_due;
  };
  ExpireSlice ExpireSome(uint32_t max_keys);

  // ---- Slots that migrate.
  PinnedSlots& pinned_slots() { return pinned_; }
  const PinnedSlots& pinned_slots() const { return pinned_; }
  // Without the keys of hidden slots.
  uint64_t VisibleKeyCount(uint32_t db) const;
  // It is shown every effect from now on; null: nobody is.
  void set_export(std::shared_ptr<SlotExport> slots) { export_ = std::move(slots); }
  SlotExport* running_export() const { return export_.get(); }
  // Applies and logs up to `most` of this shard's effects from `*next` on, which moves behind them. Inside a bracket.
  // FailedPrecondition: a member of the group could not read one, or its slot is not hidden.
  absl::Status Import(SlotImport& effects, size_t* next, size_t most);
  // Deletes about `count` keys of the slot, unseen by observers. Inside a bracket. `cursor` and the result are Scan's.
  uint64_t DeleteInSlot(uint32_t db, uint16_t slot, uint64_t cursor, size_t count);
  // Grows whenever a database is emptied.
  uint64_t flushes() const { return flushes_; }

  // ---- Room
  // Deletes keys in the order of the rule, until their entries had `bytes` or `most` have gone. Inside a Begin/End
  // bracket, of a shard that decides expiry. What is large is freed later, but counts as gone. Keys that score below
  // `floor` stay (see EvictionSurvey).
  struct Evicted {
    uint64_t keys = 0, bytes = 0;
    bool more = true;     // false: no key is left that may go
    bool spared = false;  // it has stopped at the floor
  };
  Evicted EvictSome(const EvictionRule& rule, uint64_t bytes, uint64_t most, uint64_t floor = 0);
  // What EvictSome has seen last.
  const EvictionSurvey& eviction_survey() { return evictor_.survey(); }
  uint64_t evicted_keys() const { return expired_.evicted; }  // counted with those that expired
  // Bytes of the entries of all databases. Costs nothing to ask.
  uint64_t entry_bytes() const;

  // ---- Key use (key_use.cc)
  // How the use of keys is remembered. Until this is called, as in offline tools, the loaded items decide.
  void set_access_rule(const AccessRule& rule);
  const AccessRule& access_rule() const { return access_rule_; }
  KeyUse UseOf(const Entry& entry) const;
  // For RESTORE with IDLETIME or FREQ.
  void SetAccess(uint32_t db, const Key& key, uint32_t access);
  UseHint HintOf(uint32_t db, const Entry& entry, bool replaces) const;
  // Returns the batches of hints for replicas since the last call. `collect`: whether to collect any until the next.
  std::vector<std::string> TakeUseHints(bool collect);
  // Ignores the hints for missing keys, other shards and another policy. False: they are malformed.
  bool ApplyUseHints(std::string_view hints, UnixMillis now);

  // ---- Whole-keyspace reads ----------------------------------------------------------------------------------------
  uint64_t KeyCount(uint32_t db) const;  // expired but not yet deleted keys included, as in Redis
  uint64_t ExpiringKeyCount(uint32_t db) const;
  uint64_t PartlyExpiringKeyCount(uint32_t db) const;  // hashes with fields that go by themselves
  uint64_t AverageTtlMillis(uint32_t db) const;        // 0 if unknown
  uint64_t KeyCountInSlot(uint32_t db, uint16_t slot) const;
  uint64_t KeyCountInSlot(uint16_t slot) const;  // of all databases
  // Up to `limit` keys of a slot.
  void KeysInSlot(uint32_t db, uint16_t slot, size_t limit, const std::function<void(std::string_view key)>& fn) const;
  // SCAN within this shard. `cursor` 0 starts; returns 0 at the end. Guarantee: a key present from the first call to
  // the last is delivered at least once, whatever grows or shrinks meanwhile. About `count` entries a call, bounded
  // work. `fn` must not change the shard; expired entries are delivered (the caller filters with IsExpired).
  // `only_slot`: kNoSlot for all. Cursors hold at most 48 bits.
  uint64_t Scan(uint32_t db, uint64_t cursor, size_t count, uint16_t only_slot,
                const std::function<void(const Entry& entry)>& fn) const;
  bool IsExpired(const Entry& entry) const;
  // A key chosen about evenly, not expired; nullopt if there is none (bounded tries).
  std::optional<std::string> RandomKey(uint32_t db);

  // ---- Accounting
  // Bytes of entries, values and tables, as the allocator rounds them; exact, kept up to date at each change.
  uint64_t used_bytes() const;
  // Of those, what has been deleted and waits to be freed.
  uint64_t reclaiming_bytes() const;
  // Memory by what it is for. All but `live` is freed without any command.
  struct Memory {
    uint64_t live = 0;               // keys, values and tables
    uint64_t lazy_free = 0;          // see reclaiming_bytes
    uint64_t snapshot_buffer = 0;    // copies on their way to a file or a replica
    uint64_t snapshot_retained = 0;  // flushed databases and deleted large values that a snapshot still needs
    uint64_t largest_retained = 0;   // the largest of those values
  };
  Memory memory() const;
  // Keys expired (lazily or actively) since start, or since this count was last reset.
  uint64_t expired_keys() const { return expired_.keys; }
  // The same of fields, and how many of them have gone without being asked for.
  uint64_t expired_fields() const { return expired_.fields; }
  uint64_t actively_expired_fields() const { return expired_.active_fields; }
  // Fields that a command has deleted because the time that it gives them has passed.
  void CountExpiredFields(uint64_t count) { expired_.fields += count; }
  void ResetExpired() { expired_ = Expired(); }
  void AddExpired(const Shard& other) {
    expired_.keys += other.expired_.keys;
    expired_.fields += other.expired_.fields;
    expired_.active_fields += other.expired_.active_fields;
    expired_.evicted += other.expired_.evicted;
  }
  // Frees a bounded amount (about 0.1 ms of work) of what the background thread does not free; true if more is left.
  // Call when idle or from a timer. Tables need no housekeeping: they grow and shrink within the operations.
  bool Housekeep();

  Keyspace& keyspace() { return *keyspace_; }

 private:
  Entry* Raw(uint32_t db, const Key& key) const;
  // Access data of a key that is made or used now; `entry` is what it had, or null.
  uint32_t AccessNow(const Entry* entry);
  // The time against which access data is read and written.
  UnixMillis AccessTime() const;
  uint32_t AccessOfLoaded(const KeyUse& use);
  // Counts an effect of a record as a use of its key, as the command's lookup did on the primary.
  void TouchForEffect(const EffectRow& row, const AppliedEffect& effect);
  // Tells replicas and a migration's target of new access data.
  void ShareUse(uint16_t slot, const UseHint& hint);
  // Appends an effect to the open record, unless the effects are being applied from one. Before the change itself, so
  // that the arguments may be views of what it frees. False: the slot guard refuses it, and nothing may change.
  [[nodiscard]] bool Append(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                            std::initializer_list<std::string_view> words, std::span<const std::string_view> rest = {});
  // The two halves of Append: the second writes to the log, and may follow the change.
  [[nodiscard]] bool BeginEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                                 LoggedEffect::Words words, LoggedEffect::Words rest = {});
  void LogEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event, LoggedEffect::Words words,
                 LoggedEffect::Words rest, bool disposable);
  // Whether a new value of `size` bytes is logged as an effect of kFormulaLevel.
  bool Shortens(size_t size) const;
  bool LogsFormula(uint32_t db, const Key& key, size_t size, const Formula* formula) const;
  void EndListenersRecord();
  // The mutation hook: tells the observers. After the change itself.
  void Announce(uint32_t db, uint16_t slot, std::string_view key, std::string_view event, bool exists);
  void ReportIfNew(const Change& change);
  // For effects that put a whole value in place, which is a new key even if it replaces one.
  void ReportNewKey(uint32_t db, const Key& key);
  void AnnounceClaimable(const GroupRef& ref);
  void DeleteExpired(uint32_t db, const Key& key);
  void DeleteOmitted();
  // One step of active expiry in a database. Both return how much of `budget` they used.
  uint32_t ExpireDueKeys(uint32_t db, uint32_t budget);
  uint32_t ExpireDueFields(uint32_t db, uint32_t budget);
  // The part of that for a hash. Returns how many fields went.
  uint32_t ExpireDueFieldsOf(uint32_t db, const Key& key, const Entry& entry, uint32_t most);
  // Whether what has expired may be deleted here and now, and so be logged.
  bool DeletesExpiredFields() const;
  void Load(const RdbItem& item, const Key& key);
  // An entry that was made elsewhere, as it belongs here.
  Entry* Adopt(Entry* entry, UnixMillis expire_at, uint32_t access) const;
  bool EraseEntry(uint32_t db, const Key& key);
  // Removes the elements that the value has, and the key with the last one. Returns how many went.
  template <typename Value, typename Ops>
  uint64_t RemoveElements(uint32_t db, const Key& key, ValueType type, Verb verb,
                          std::span<const std::string_view> elements, std::string_view event);
  // A part of the value has gone; `last`: so does the key.
  void AnnounceShrunk(uint32_t db, const Key& key, std::string_view event, bool last);
  // The key holds this entry, which is its own; what it held goes.
  void PutEntry(uint32_t db, const Key& key, Entry* entry);
  // Whether the key holds something of another type, which only a log that nobody has written can lead to.
  bool HoldsOther(uint32_t db, const Key& key, ValueType type) const;
  // The same, the other way round, of its entry.
  bool Holds(const Entry& entry, ValueType type) const;
  void PutText(uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at, bool keep_expiry);
  absl::Status SlowMayWrite() const;
  void EndSnapshot(const absl::Status& status);
  void BeginQueued();
  // Tells the observers, too.
  void PutLibraries(std::span<const std::string_view> sources);
  // Takes a database out: the snapshot keeps it if it must, else it is freed.
  void DetachDatabase(uint32_t db);

  ShardOptions options_;
  Log* log_;
  std::unique_ptr<Keyspace> keyspace_;
  std::vector<MutationObserver*> observers_;
  std::vector<std::unique_ptr<EffectListener>> listeners_;
  PinnedSlots pinned_;
  std::shared_ptr<SlotExport> export_;
  std::unique_ptr<DeferredEffects> deferred_;  // from AddDisposable until End
  // From OmitExpired until End: the fields, by database and key.
  std::map<std::pair<uint32_t, std::string>, std::set<std::string>> omitted_;
  UnixMillis now_ = 0;
  SlotGuard slot_guard_;
  bool decides_expiry_ = true;
  bool deletes_expired_ = true;  // of this bracket
  bool deletes_omitted_ = false;
  bool applying_ = false;
  bool reports_new_keys_ = false;
  uint64_t keys_before_effect_ = UINT64_MAX;  // of its database, until a new key has been reported
  uint8_t level_ = kEffectLevel;
  uint8_t highest_level_ = 0;
  struct Expired {
    uint64_t keys = 0, fields = 0, active_fields = 0, evicted = 0;
  } expired_;
  uint64_t changes_ = 0;
  AccessRule access_rule_;
  bool has_access_rule_ = false;
  bool collects_hints_ = false;
  UseHints hints_;
  Evictor evictor_;
  std::unique_ptr<Snapshot> snapshot_;
  const SnapshotSink* snapshot_sink_ = nullptr;  // of snapshot_
  Libraries libraries_;
  struct QueuedSnapshot {
    SnapshotOptions options;
    std::function<void(absl::StatusOr<SnapshotStart>)> begun;
    std::function<void(Shard&)> before;
  };
  std::deque<QueuedSnapshot> queued_;
  bool loading_ = false;
  bool writes_held_ = false;
  uint64_t flushes_ = 0;
  ExpirySchedule expiry_{options_.databases};
  uint64_t random_state_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SHARD_H_

// The pending entries of a consumer group: those that were delivered but not yet acknowledged.
//
// The entries of a deleted consumer are *abandoned*: no reader sees them any more, but they stay in the tree until
// Sweep removes them in steps. They are not saved, and not part of the digest.
//
// Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_PENDING_ENTRIES_H_
#define SKEIN_STORAGE_KEYSPACE_PENDING_ENTRIES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "storage/base/types.h"
#include "storage/keyspace/pending_map.h"
#include "storage/keyspace/stream_id.h"
#include "storage/values/shared_bytes.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

// When a pending entry was last delivered, and how often.
struct Delivery {
  // XNACK FATAL sets this count, and further deliveries keep it.
  static constexpr uint64_t kMostCount = INT64_MAX;
  uint64_t NextCount() const { return count < kMostCount ? count + 1 : count; }

  StreamId id;
  UnixMillis time = 0;
  uint64_t count = 0;
};

// A name whose bytes all copies share.
class SharedName {
 public:
  // Whether a group or consumer may have this name.
  static bool Fits(std::string_view name) { return name.size() <= UINT32_MAX; }

  explicit SharedName(std::string_view name) : bytes_(SharedBytes::New(name)) {}
  SharedName(const SharedName& other) : bytes_(other.bytes_) { bytes_->Share(); }
  SharedName(SharedName&& other) noexcept : bytes_(std::exchange(other.bytes_, nullptr)) {}
  SharedName& operator=(const SharedName&) = delete;
  ~SharedName() {
    if (bytes_ != nullptr) SharedBytes::Drop(bytes_);
  }
  const SharedBytes* get() const { return bytes_; }
  std::string_view view() const { return bytes_->view(); }
  size_t bytes() const { return SharedBytes::Allocated(view().size()); }
  // Invalidates get() and view(). Always finishes.
  bool Relocate(Relocator* relocator) {
    bytes_ = bytes_->Relocate(relocator);
    return true;
  }

 private:
  SharedBytes* bytes_;
};

struct PendingEntry {
  using Key = StreamId;
  Key key() const { return delivery.id; }
  int64_t rank() const { return delivery.time; }
  bool released() const { return owner == nullptr; }
  std::string_view consumer() const { return released() ? std::string_view() : owner->view(); }

  Delivery delivery;
  const SharedBytes* owner;  // the name of a consumer of the same group, which keeps it alive; null: released
};

struct PendingId {
  using Key = StreamId;
  Key key() const { return id; }
  int64_t rank() const { return time; }

  StreamId id;
  UnixMillis time;  // of its last delivery
};
// The IDs of one owner's pending entries, each in the same part as its entry.
using PendingIds = PendingMap<PendingId>;

class PendingEntries {
 public:
  // How many abandoned entries are removed in about 50 microseconds.
  static constexpr size_t kSweepStep = 512;

  // ---- Reading. Pointers and references are valid until the next change.
  uint64_t size() const { return entries_.size() - abandoned_count_; }
  bool empty() const { return size() == 0; }
  uint64_t abandoned() const { return abandoned_count_; }
  size_t bytes() const { return entries_.bytes() + former_owners_.bytes() + former_owner_bytes_; }
  // Null if there is none.
  const PendingEntry* Find(StreamId id) const {
    const PendingEntry* const entry = entries_.Find(id);
    return entry == nullptr || IsAbandoned(*entry) ? nullptr : entry;
  }
  // The lowest ID from `from` on that is pending or abandoned.
  std::optional<StreamId> LowestFrom(StreamId from) const;
  // Whether an ID in the range is pending. In a range of several IDs, abandoned entries count too.
  bool MayHave(const StreamIdRange& range) const;
  // Whether a pending entry is in the first part of a PendingMap.
  bool IsInStream(StreamId id) const { return entries_.IsInStream(id); }
  // Visits the entries from `from` on that were delivered up to `latest`, in order, until `fn` returns false. This
  // passes abandoned entries one by one, which ConsumerGroup::ForEachPending avoids.
  template <typename F>
  void ForEachFrom(StreamId from, UnixMillis latest, F&& fn) const {
    entries_.ForEachFrom(from, latest, [&](const PendingEntry& entry) { return IsAbandoned(entry) || fn(entry); });
  }
  template <typename F>
  void ForEach(F&& fn) const {
    ForEachFrom(StreamId(), INT64_MAX, [&fn](const PendingEntry& entry) { return fn(entry), true; });
  }

  // ---- Reading only the entries that are in the stream. The IDs given are not below its lowest ID.
  // Takes logarithmic time.
  uint64_t CountInStream(const StreamIdRange& range) const;
  // How many entries ForEachInStream passes.
  uint64_t CountWithAbandoned(const StreamIdRange& range) const {
    return entries_.in_stream.CountBetween(range.first, range.last);
  }
  template <typename F>
  void ForEachInStream(const StreamIdRange& range, F&& fn) const {
    entries_.in_stream.ForEachFrom(range.first, [&](const PendingEntry& entry) {
      if (entry.key() <= range.last && !IsAbandoned(entry)) fn(entry);
      return entry.key() < range.last;
    });
  }
  // As ForEachFrom, but the longest idle first.
  template <typename F>
  void ForEachInStreamByTime(StreamId from, UnixMillis latest, F&& fn) const {
    SharedMap<PendingEntry>::ForEachByRank(std::array{&entries_.in_stream}, from, latest,
                                           [&](const PendingEntry& entry) { return IsAbandoned(entry) || fn(entry); });
  }

  // ---- Changing
  // Its ID is not pending.
  void Insert(const PendingEntry& entry, bool in_stream);
  // The next three are for IDs that are pending.
  void Replace(const PendingEntry& entry);
  void Erase(StreamId id) { entries_.Erase(id); }
  void MoveTo(bool in_stream, StreamId id) { entries_.MoveTo(in_stream, id); }
  // Removes the entries that CountInStream counts, and returns them as an object that may only be freed.
  PendingEntries CutInStream(const StreamIdRange& range);
  // Abandons all entries of an owner, which has these IDs. Up to kSweepStep are removed at once.
  void Abandon(const SharedName& owner, const PendingIds& ids);
  // Removes up to `most` abandoned entries. At least one must exist.
  void Sweep(size_t most) { SweepOwner(former_owners_.front().key(), most); }
  bool DropSome(size_t* budget) { return entries_.DropSome(budget) || former_owners_.DropSome(budget); }
  // Leaves out the former owners, which are about to be swept.
  bool Relocate(Relocator* relocator) { return entries_.Relocate(relocator); }
  // The name of a pending entry's owner has moved.
  void SetOwner(StreamId id, const SharedBytes* owner) { entries_.Part(IsInStream(id)).Change(id).owner = owner; }

 private:
  // A deleted consumer. It keeps its name alive, so no other consumer's name has the same address.
  struct FormerOwner {
    using Key = uintptr_t;
    static Key KeyOf(const SharedBytes* name) { return reinterpret_cast<Key>(name); }
    Key key() const { return KeyOf(name.get()); }
    size_t bytes() const { return name.bytes() + ids.bytes(); }
    bool DropSome(size_t* budget) { return ids.DropSome(budget); }

    SharedName name;
    PendingIds ids;  // not empty
  };

  bool IsAbandoned(const PendingEntry& entry) const {
    return abandoned_count_ != 0 && former_owners_.Find(FormerOwner::KeyOf(entry.owner)) != nullptr;
  }
  void AddFormerOwner(FormerOwner owner);
  // `remove` takes IDs out of the owner's list. The owner is forgotten with its last one.
  void Shrink(FormerOwner::Key owner, absl::FunctionRef<void(PendingIds&)> remove);
  void SweepOwner(FormerOwner::Key owner, size_t most);

  PendingMap<PendingEntry> entries_;
  SharedMap<FormerOwner> former_owners_;
  uint64_t abandoned_count_ = 0;
  size_t former_owner_bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_PENDING_ENTRIES_H_

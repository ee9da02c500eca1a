// Finds the groups of a stream that have an entry pending, and the one that has read least, without visiting them all.
//
// The searches build the index, so reading and acknowledging cost nothing extra on a stream that has no deletions. A
// group's pending IDs below its *frontier* are listed one by one; from there on, the group itself is asked. Asking in
// vain advances the frontier, so that happens about once for each delivery at most. Positions are lower bounds, which
// a search corrects in the same way.
//
// It is not saved or logged. A copy takes constant time. Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_GROUP_INDEX_H_
#define SKEIN_STORAGE_KEYSPACE_GROUP_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/consumer_group.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

class GroupIndex {
 public:
  using Groups = SharedMap<ConsumerGroup>;
  using Visit = absl::FunctionRef<bool(const ConsumerGroup&)>;

  size_t bytes() const;
  // Removing pending entries in bulk leaves their IDs listed. This many of those are to be swept.
  uint64_t excess() const { return listed_.size() > 2 * pending_ ? listed_.size() - 2 * pending_ : 0; }
  // How many times it has looked at a group.
  uint64_t visits() const { return visits_; }

  // ---- Following the groups
  void Add(const ConsumerGroup& group);
  void Remove(const ConsumerGroup& group);
  // No entries but those of `deliveries` have become pending.
  void NoteChanged(const ConsumerGroup& group, uint64_t pending_before, std::span<const Delivery> deliveries);
  void NoteAcknowledged(std::string_view group, std::span<const StreamId> ids);
  // Examines up to `most` listed IDs.
  void Sweep(const Groups& groups, size_t most);

  // ---- Searching; see GroupSearch
  // False if visiting all groups is faster.
  bool Helps(const StreamIdRange& range) const;
  void ForEachHolder(const Groups& groups, const StreamIdRange& range, Visit fn);
  StreamId LowestPosition(const Groups& groups);

  // For SharedBox.
  bool DropSome(size_t* budget);
  bool Relocate(Relocator* relocator);

 private:
  // Each has its own copy of the name, because a shared one cannot be relocated.
  struct Number {
    using Key = std::string_view;
    Key key() const { return name.view(); }
    bool Relocate(Relocator* relocator) { return name.Relocate(relocator); }

    SharedName name;
    uint64_t number;  // never used again
  };
  struct Member {
    using Key = uint64_t;
    Key key() const { return number; }
    bool Relocate(Relocator* relocator) { return name.Relocate(relocator); }

    SharedName name;
    uint64_t number;
    std::optional<StreamId> frontier;  // nothing: all of its pending IDs are listed
    StreamId position;
  };
  struct Mark {
    using Key = std::pair<StreamId, uint64_t>;
    Key key() const { return {id, number}; }

    StreamId id;
    uint64_t number;
  };

  // Null if it has been removed.
  const ConsumerGroup* GroupOf(const Groups& groups, uint64_t number);
  // The group of a listed ID. Null if the ID is no longer pending there.
  const ConsumerGroup* HolderOf(const Groups& groups, const Mark& listed);
  void SetFrontier(uint64_t number, std::optional<StreamId> frontier);
  void SetPosition(uint64_t number, StreamId position);
  // Lists a few pending IDs, up to `last` at most.
  void Advance(const ConsumerGroup& group, const Mark& frontier, StreamId last);

  SharedMap<Number> numbers_;
  SharedMap<Member> members_;
  SharedMap<Mark> listed_, frontiers_, positions_;
  Mark::Key next_swept_;
  uint64_t next_number_ = 0, visits_ = 0;
  uint64_t pending_ = 0;  // in all groups
  size_t name_bytes_ = 0;
};

// Searches the groups of a stream, which must exist and must not change meanwhile.
class GroupSearch {
 public:
  // Without an index, it visits all groups.
  GroupSearch(const GroupIndex::Groups& groups, GroupIndex* index) : groups_(groups), index_(index) {}

  // Visits the groups for which PendingEntries::MayHave is true, until `fn` returns false. It may visit one repeatedly,
  // and leave out one that has only abandoned entries in the range.
  void ForEachHolder(const StreamIdRange& range, GroupIndex::Visit fn) const;
  // Whether the entry is pending in a group other than `except`.
  bool IsPending(StreamId id, const ConsumerGroup* except = nullptr) const;
  // The ID up to which all groups have read.
  StreamId LowestPosition() const;

 private:
  const GroupIndex::Groups& groups_;
  GroupIndex* const index_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_GROUP_INDEX_H_

// The consumer groups of one stream. A copy takes constant time. Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_GROUPS_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_GROUPS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/consumer_group.h"
#include "storage/keyspace/group_index.h"
#include "storage/keyspace/pending_ranges.h"
#include "storage/values/shared_box.h"

namespace skein::storage {

class StreamGroups {
 public:
  // Up to this many groups are visited faster than an index is kept.
  static constexpr uint64_t kFew = 16;

  const SharedMap<ConsumerGroup>& all() const { return groups_; }
  size_t bytes() const {
    return groups_.bytes() + group_bytes_ + pending_ranges_.bytes() + IndexBox::BytesOf(index_.box);
  }
  const PendingRanges& pending_ranges() const { return pending_ranges_; }
  // No higher ID was ever pending in a group.
  StreamId highest_id() const { return highest_id_; }
  // How many abandoned entries the groups and their index hold.
  uint64_t abandoned() const { return abandoned_ + (index() == nullptr ? 0 : index()->excess()); }
  // Null until more than kFew groups are searched.
  const GroupIndex* index() const { return index_.box == nullptr ? nullptr : &index_.box->value(); }
  // Leaves out the consumers' times, which a replica need not share (GroupTouchConsumer).
  ValueDigest Digest(ValueDigest before) const;

  // No group has its name.
  void Add(ConsumerGroup group);
  // The group exists. `change` makes no entries pending but those of `deliveries`.
  void Change(std::string_view name, absl::FunctionRef<void(ConsumerGroup&)> change,
              std::span<const Delivery> deliveries = {});
  // The group exists, and these distinct entries are pending in it.
  void Acknowledge(std::string_view name, std::span<const StreamId> ids);
  // Valid until the next change.
  GroupSearch Search();
  // Changes the groups that GroupSearch::ForEachHolder visits, once each.
  void ChangeHolders(const StreamIdRange& range, absl::FunctionRef<void(ConsumerGroup&)> change);
  ConsumerGroup Take(std::string_view name);
  // Removes some abandoned entries. At least one must exist.
  void Sweep();
  void AddPendingRange(const StreamIdRange& range) { pending_ranges_.Add(range); }
  void ForgetPendingRanges() { pending_ranges_ = PendingRanges(); }
  bool DropSome(size_t* budget);
  bool Relocate(Relocator* relocator);

 private:
  using IndexBox = SharedBox<GroupIndex>;
  struct IndexShare {
    IndexShare() = default;
    IndexShare(const IndexShare& other) : box(other.box) { IndexBox::Share(box); }
    IndexShare& operator=(const IndexShare&) = delete;
    ~IndexShare() { IndexBox::Drop(box); }
    bool Relocate(Relocator* relocator) { return IndexBox::Relocate(&box, relocator); }

    IndexBox* box = nullptr;
  };

  GroupIndex& OwnIndex() { return IndexBox::Own(&index_.box); }
  // Adds a group to the sums below, or subtracts it.
  void Count(const ConsumerGroup& group);
  void Uncount(const ConsumerGroup& group);

  SharedMap<ConsumerGroup> groups_;
  PendingRanges pending_ranges_;
  IndexShare index_;
  size_t group_bytes_ = 0;
  uint64_t abandoned_ = 0;
  StreamId highest_id_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_GROUPS_H_

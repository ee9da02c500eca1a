// Turns a change of the engine's state into the work that follows from it (bus/README.md, "Saving and publishing").
#ifndef SKEIN_BUS_STATE_DIRTY_H_
#define SKEIN_BUS_STATE_DIRTY_H_

#include <cstdint>
#include <utility>

namespace skein::bus {

// Work that the present step leaves for its end (EngineCore::Finish). Components cannot mark the state as unsaved or
// unpublished. The types that hold the state do that when it changes.
class Dirty {
 public:
  using Work = uint32_t;
  // Every write saves the whole state, so these differ only in when the write begins.
  static constexpr Work kSaveNow = 1 << 0;         // at the end of the step
  static constexpr Work kSaveSoon = 1 << 1;        // as soon as no write is in progress, because another node waits
  static constexpr Work kSaveMembers = 1 << 2;     // likewise, but at most once per second in a large cluster
  static constexpr Work kSaveMigrations = 1 << 3;  // likewise, but at most once per tick
  static constexpr Work kSaveLater = 1 << 4;       // within a second
  static constexpr Work kAnySave = kSaveNow | kSaveSoon | kSaveMembers | kSaveMigrations | kSaveLater;
  // Snapshots of the topology are rate-limited unless they are urgent.
  static constexpr Work kPublish = 1 << 5, kUrgent = 1 << 6, kPublishNow = kPublish | kUrgent;
  // These set `owners`, `lease` and `check_state`.
  static constexpr Work kOwners = 1 << 7, kLease = 1 << 8, kCheckState = 1 << 9;

  // Returns whether any of these kinds of saving or publishing is scheduled.
  bool Has(Work any) const { return (work_ & any) != 0; }
  // Requests an early write, for a caller that waits for the disk.
  void SaveSoon() { Mark(kSaveSoon); }
  // Requests a snapshot for the values that are only sampled, such as ping times.
  void Resample() { Mark(kPublish); }

  bool owners = true;        // the slot map must be rebuilt
  bool lease = true;         // the leases must be recomputed
  bool check_state = true;   // cluster_state may have changed
  bool groups = true;        // roles, owners or failures have changed since ReplicaMigration looked
  bool push_own = false;     // the own record is to be sent
  bool push_to_all = false;  // the own record goes to every member, not only to a few
  bool confirm_now = false;  // the voters are asked for their confirmation without waiting for the round

 private:
  // These classes hold the state.
  template <typename T, Work>
  friend class Tracked;
  friend class NodeTable;
  friend class OwnState;
  friend class PeerLinks;      // the handshakes
  friend class SlotOwnership;  // the slot map
  // These classes do the work.
  friend class Persistence;
  friend class TopologyBuilder;

  void Mark(Work work) {
    work_ |= work & (kAnySave | kPublishNow);
    owners |= (work & kOwners) != 0;
    lease |= (work & kLease) != 0;
    check_state |= (work & kCheckState) != 0;
  }
  void Clear(Work work) { work_ &= ~work; }

  Work work_ = kPublishNow;
};

// A value that is saved or published. It cannot be changed without scheduling `kWork`.
template <typename T, Dirty::Work kWork>
class Tracked {
 public:
  // `dirty` must outlive this object.
  explicit Tracked(Dirty* dirty) : dirty_(dirty) {}
  Tracked(const Tracked&) = delete;
  Tracked& operator=(const Tracked&) = delete;

  const T& operator*() const { return value_; }
  const T* operator->() const { return &value_; }

  // Assigning an equal value schedules nothing.
  Tracked& operator=(T value) {
    if (value != value_) Edit() = std::move(value);
    return *this;
  }
  // Always schedules the work. The caller must not keep the reference.
  T& Edit() {
    dirty_->Mark(kWork);
    return value_;
  }
  // Erases the matching elements of a container, and returns whether there were any.
  template <typename Predicate>
  bool EraseIf(Predicate matches) {
    if (erase_if(value_, matches) == 0) return false;
    dirty_->Mark(kWork);
    return true;
  }

 private:
  Dirty* dirty_;
  T value_{};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_DIRTY_H_

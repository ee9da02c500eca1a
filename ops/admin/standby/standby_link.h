// Reads the changes of a source, and applies them to its standby, from where the standby's positions say. It is the
// driver of a LinkMachine, which makes the decisions.
#ifndef SKEIN_OPS_ADMIN_STANDBY_STANDBY_LINK_H_
#define SKEIN_OPS_ADMIN_STANDBY_STANDBY_LINK_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ops/admin/changes/live_reader.h"
#include "ops/admin/data/obstacle_watch.h"
#include "ops/admin/standby/copy_sorter.h"
#include "ops/admin/standby/history_guard.h"
#include "ops/admin/standby/link_reporter.h"
#include "ops/admin/standby/machine/link_machine.h"
#include "ops/admin/standby/resume_point.h"
#include "ops/admin/standby/saved_copy.h"
#include "ops/admin/standby/step_sender.h"

namespace skein::admin {

// Opens a compressed stream of all keys, which outlasts any outage.
absl::StatusOr<std::unique_ptr<LiveReader>> ReadAllChanges(const Site& site, const ChangeCursor& from,
                                                           ChangeListener* listener, Output* output);

// Used by one thread, and not again after an error. After Unavailable, a new link continues without loss.
class StandbyLink final : private ChangeListener {
 public:
  struct Options {
    bool displace = false;                                  // see LinkReporter::Start
    bool accept_emptied_source = false;                     // It applies until the standby is complete.
    Clock::time_point deadline = Clock::time_point::max();  // for every wait
  };

  // Both sites have been surveyed. They and `output` outlive this object.
  StandbyLink(Site* source, Site* standby, const Options& options, Output* output);
  ~StandbyLink() { Finish(); }
  absl::Status Start();

  // Waits briefly for changes, passes them on, and adds a checkpoint when one is due.
  absl::Status Step();
  // Takes steps until the goal has been reached.
  absl::Status Reach(link::Goal goal);
  // See LinkMachine::complete.
  std::optional<Clock::time_point> complete() const { return machine_->complete(); }

 private:
  absl::Status OnChange(const CommittedChange& change) override;
  absl::Status OnNotes(std::string_view shard_id, std::span<const std::string_view> notes) override {
    return Handle(link::Noted{shard_id, notes});
  }
  absl::Status OnResync(const Slots& slots, ResyncReason why) override;
  absl::Status OnSnapshot(const Slots& slots, storage::UnixMillis time) override;
  void OnLogEnd(const ShardProgress& shard) override;
  absl::Status OnLibrary(std::string_view /*source*/) override { return absl::OkStatus(); }  // see definitions.h
  absl::Status OnKey(const storage::RdbItem& item) override;
  absl::Status OnSynced(const Slots& slots) override;

  // Passes an event to the machine, and performs its effects.
  absl::Status Handle(const link::Event& event);
  absl::Status Perform(const link::CopyAgain& effect);
  absl::Status Perform(const link::VetCopy& effect);
  absl::Status Perform(const link::VetLostTail& effect);
  absl::Status Perform(const link::AwaitQueues& /*effect*/) { return AwaitRoom(0); }
  absl::Status Perform(const link::ReplaceSlots& effect);
  absl::Status Perform(const link::NoteCursor& effect);
  absl::Status Perform(const link::StoreCheckpoint& effect);
  absl::Status Perform(const link::AwaitReplicas& effect);
  absl::Status Perform(const link::Report& effect);
  static absl::Status Perform(const link::Fail& effect) { return effect.status; }

  absl::Status Pump(bool wait);
  // Sends the queued steps for as long as the standby takes them, because it may have a part of a transaction among
  // them. It then gives up the turn.
  void Finish();
  // Sends steps, while a snapshot is being delivered, until at most so many bytes are queued.
  absl::Status AwaitRoom(size_t bytes);
  absl::Status ReplaceSlot(uint16_t slot);
  absl::Status RemoveReplicatedCopies();
  // Stores a refusal of the guard in the standby, so that no later link continues without an operator's consent.
  absl::Status Remember(const absl::Status& verdict);
  absl::Status CheckEarlierRefusal();

  // The reader's state at one moment.
  struct NotedCursor {
    ChangeCursor cursor;
    std::vector<ShardProgress> progress;
  };

  Site &source_, &standby_;  // as surveyed before the link began
  const Options options_;
  Output& output_;
  const SlotLayout layout_;                   // that of both clusters
  LinkReporter reporter_;                     // It holds the turn of this link, and fails when another one takes it.
  std::optional<link::LinkMachine> machine_;  // It is empty before Start.
  std::optional<StepSender> sender_;          // It sends the steps of `machine_`, and is empty before Start.
  LinkCheckpoint checkpoint_;                 // It is the last one that was sent, but its history can be newer.
  NotedCursor noted_;                         // for the next checkpoint
  HistoryGuard guard_{&source_, &checkpoint_.history};
  ObstacleWatch outages_{"standby", std::nullopt, &output_};  // It warns of a shard that cannot be read.
  std::unique_ptr<LiveReader> reader_;                        // It is null before Start.
  std::optional<CopySorter> copy_;                            // the snapshot that is being delivered
  DeliveredCopies saved_;  // the files of the copies that a replica of the standby may still lack
  std::string effect_;     // OnChange reuses this buffer.
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_STANDBY_LINK_H_

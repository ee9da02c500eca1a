// The cluster's current epoch, and the config epoch of this node.
#ifndef SKEIN_BUS_STATE_EPOCHS_H_
#define SKEIN_BUS_STATE_EPOCHS_H_

#include <cstdint>
#include <string>

#include "bus/api/engine.h"
#include "bus/state/outbox.h"
#include "bus/state/own_state.h"
#include "bus/state/shared_state.h"
#include "bus/state/table.h"

namespace skein::bus {

class Epochs {
 public:
  // The pointers must outlive this object.
  Epochs(const NodeTable* table, OwnState* own, Dirty* dirty, const EngineOptions* options, EngineStats* stats,
         Outbox* out);

  uint64_t current() const { return *current_; }
  // Raises the current epoch to at least `epoch`.
  void Observe(uint64_t epoch);
  void Reset() { current_ = 0; }
  // Whether an epoch from the wire is within EngineOptions::max_epoch_jump. Counts those that are not.
  bool Plausible(uint64_t epoch);
  // The highest known epoch, reserved ones included.
  uint64_t Max() const;

  // ---- The config epoch.
  // `meeting`: a CLUSTER MEET handshake is in progress.
  void On(uint64_t request, const SetConfigEpochCommand& c, bool meeting);
  bool HasHighest() const;
  void Set(uint64_t epoch, const std::string& why);
  // Reserves Max() + `by`, unless one is reserved already. SlotTransfers::Commit sets it once it is committed.
  void Reserve(uint64_t by = 1);
  // Reserves Max() + `by` if this node may have a successor, and else sets it.
  void Raise(uint64_t by, const std::string& why);
  bool MayHaveSuccessor() const;

 private:
  const NodeTable* table_;
  OwnState* own_;
  const EngineOptions* options_;
  EngineStats* stats_;
  Outbox* out_;
  Tracked<uint64_t, Dirty::kSaveLater | Dirty::kPublish> current_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_EPOCHS_H_

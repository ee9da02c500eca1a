// What a LiveReader delivers. An error from any method ends the reader.
#ifndef SKEIN_OPS_ADMIN_CHANGES_LISTENER_H_
#define SKEIN_OPS_ADMIN_CHANGES_LISTENER_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/changes/change.h"
#include "storage/rdb/index_definitions.h"
#include "storage/rdb/item.h"

namespace skein::admin {

enum class ResyncReason : uint8_t {
  kNoHistory,     // see SlotLoss
  kKeyByKey,      // see SlotLoss
  kNoHandover,    // see SlotLoss
  kSelection,     // The selected keys or the user's key rules have changed.
  kUnknownValue,  // The next change computes a key from one that the listener does not have.
};

// How far the changes of one shard have been delivered.
struct ShardProgress {
  std::string id;
  std::string primary;  // the ID of the node whose feed was read last, or ""
  Slots slots;          // those that are followed in this shard
  std::vector<std::string> positions;
  // Everything that the shard has logged before this moment has been delivered. Both times are 0 at first.
  struct Moment {
    SteadyTime own;
    storage::UnixMillis of_node = 0;
  };
  Moment delivered;
};

// A slot is *synced* while the listener has received enough to know all its changes. At first, none is.
class ChangeListener {
 public:
  virtual absl::Status OnChange(const CommittedChange& change) = 0;
  // Receives CommittedChange::notes before OnChange, and also for a change without operations.
  virtual absl::Status OnNotes(std::string_view /*shard_id*/, std::span<const std::string_view> /*notes*/) {
    return absl::OkStatus();
  }
  // These slots are no longer synced. Some of their changes may still be delivered.
  virtual absl::Status OnResync(const Slots& slots, ResyncReason why) = 0;
  // The logs of this shard cannot be read any further. OnResync follows for its slots.
  virtual void OnLogEnd(const ShardProgress& /*shard*/) {}
  // The libraries and keys up to the next OnSynced replace the contents of these slots. No change comes in between.
  virtual absl::Status OnSnapshot(const Slots& slots, storage::UnixMillis time) = 0;
  virtual absl::Status OnLibrary(std::string_view source) = 0;
  virtual absl::Status OnIndex(const storage::IndexDefinition& /*index*/) { return absl::OkStatus(); }
  virtual absl::Status OnKey(const storage::RdbItem& item) = 0;
  virtual absl::Status OnSynced(const Slots& slots) = 0;

 protected:
  ~ChangeListener() = default;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_LISTENER_H_

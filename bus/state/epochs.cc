#include "bus/state/epochs.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "glog/logging.h"

namespace skein::bus {

Epochs::Epochs(const NodeTable* table, OwnState* own, Dirty* dirty, const EngineOptions* options, EngineStats* stats,
               Outbox* out)
    : table_(table), own_(own), options_(options), stats_(stats), out_(out), current_(dirty) {}

void Epochs::Observe(uint64_t epoch) { current_ = std::max(*current_, epoch); }

bool Epochs::Plausible(uint64_t epoch) {
  if (epoch <= *current_ || epoch - *current_ <= options_->max_epoch_jump) return true;
  ++stats_->epoch_jumps_refused;
  return false;
}

uint64_t Epochs::Max() const {
  uint64_t max = std::max({*current_, own_->record().config_epoch(), own_->record().reserved_epoch()});
  for (const auto& node : table_->all())
    max = std::max({max, node->record().config_epoch, node->record().reserved_epoch});
  return max;
}

bool Epochs::HasHighest() const { return own_->record().config_epoch() != 0 && own_->record().config_epoch() == Max(); }

void Epochs::Set(uint64_t epoch, const std::string& why) {
  CHECK_GE(epoch, own_->record().config_epoch()) << "the config epoch decreases: " << why;
  own_->SetConfigEpoch(epoch);
  Observe(epoch);
  out_->Note(EventKind::kEpoch, absl::StrCat("config epoch set to ", epoch, ": ", why));
}

void Epochs::Reserve(uint64_t by) {
  if (own_->record().reserved_epoch() > own_->record().config_epoch()) return;
  own_->ReserveEpoch(Max() + by);
}

bool Epochs::MayHaveSuccessor() const {
  const auto in_group = [&](const auto& node) {
    return !node->self && node->record().shard_id.bytes() == own_->record().shard_id();
  };
  return own_->slots().claimed().any() && std::ranges::any_of(table_->all(), in_group);
}

// A new epoch applies to all slots of this node. If it was replaced without knowing, it would win them back with old
// keys, so it takes the epoch only after a majority has committed the reservation (SlotTransfers::Commit).
void Epochs::Raise(uint64_t by, const std::string& why) { MayHaveSuccessor() ? Reserve(by) : Set(Max() + by, why); }

void Epochs::On(uint64_t request, const SetConfigEpochCommand& c, bool meeting) {
  if (table_->size() > 1 || meeting) {
    return out_->Fail(request,
                      "ERR The user can assign a config epoch only when the node does not know any other node.");
  }
  if (own_->record().config_epoch() != 0) return out_->Fail(request, "ERR Node config epoch is already non-zero");
  Set(c.epoch, "CLUSTER SET-CONFIG-EPOCH");
  own_->WaitDurable(request);
}

}  // namespace skein::bus

#include "bus/runtime/bus.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/engine/kept_state.h"
#include "bus/runtime/bus_options.h"
#include "bus/runtime/bus_thread.h"
#include "bus/runtime/state_file.h"
#include "bus/state/node.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {
namespace {

// The setting is fixed once the node has slots or knows another node.
absl::Status CheckSharding(const BusOptions& options, const std::string& path, const proto::NodeState& state) {
  if (state.unsharded() == options.unsharded) return absl::OkStatus();
  const absl::StatusOr<Record> own = ReadOwnRecord(state);
  if (own.ok() && own->primary() && own->claims.empty() && state.nodes().empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      path, " belongs to a cluster with 'cluster-sharding ", state.unsharded() ? "no" : "yes",
      "', which cannot be changed: restore that setting. To start a new cluster from this node's data instead, move "
      "the file away; see docs/unsharded.md"));
}

// Whether the engine can go on from what the state file holds.
absl::Status CheckKept(const BusOptions& options) {
  const std::string path = StatePath(options.dir, options.config_file);
  const absl::StatusOr<StatePtr> state = LoadState(path);
  if (!state.ok()) return state.status();
  if (*state == nullptr) return absl::OkStatus();
  if (absl::Status readable = CheckState(**state); !readable.ok())
    return UnreadableState(path, std::string(readable.message()));
  return CheckSharding(options, path, **state);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Bus>> Bus::Start(const BusOptions& options, BusCallbacks callbacks) {
  if (absl::Status readable = CheckKept(options); !readable.ok()) return readable;
  return StartBus(options, std::move(callbacks), &Engine::Create);
}

Bus::Begins Bus::BeginsAs(const BusOptions& options) {
  const absl::StatusOr<StatePtr> state = LoadState(StatePath(options.dir, options.config_file));
  return state.ok() && *state != nullptr ? bus::BeginsAs(**state) : Begins::kPrimary;
}

Bus::SavedQuorum Bus::ReadSavedQuorum(const BusOptions& options) {
  const absl::StatusOr<StatePtr> state = LoadState(StatePath(options.dir, options.config_file));
  proto::NodeRecord own;
  if (!state.ok() || *state == nullptr || !own.ParseFromString((*state)->own_record())) return {};
  const auto other = [&](const proto::GroupConfiguration::Member& member) { return member.node() != own.id(); };
  return {.takes_part = (*state)->format() > 1,
          .other_member = std::ranges::any_of(own.configuration().members(), other)};
}

uint64_t Bus::ReadSharedStateRound(const BusOptions& options) {
  const absl::StatusOr<StatePtr> state = LoadState(StatePath(options.dir, options.config_file));
  return state.ok() && *state != nullptr ? (*state)->shared_state_round() : 0;
}

TopologyPtr Bus::LastKnown(const BusOptions& options) {
  absl::StatusOr<StatePtr> state = LoadState(StatePath(options.dir, options.config_file));
  if (!state.ok() || *state == nullptr || !CheckState(**state).ok()) return nullptr;
  // An engine that nobody listens to.
  const std::unique_ptr<Engine> engine =
      Engine::Create(MakeEngineOptions(options, options.bus_port), *std::move(state));
  Effects unheard;
  engine->Step(TickEvent{}, {MonotonicMs(), UnixMs()}, &unheard);
  return engine->topology();
}

absl::Status Bus::Check(const BusOptions& options) {
  if (absl::Status checked = CheckBusOptions(options); !checked.ok()) return checked;
  return CheckKept(options);
}

}  // namespace skein::bus

#include "bus/engine/kept_state.h"

#include <string>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "bus/quorum/acceptor.h"
#include "bus/state/announced.h"
#include "bus/state/ids.h"
#include "bus/state/invariants.h"
#include "bus/state/limits.h"
#include "bus/state/node.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::bus {
namespace {

constexpr uint32_t kFormat = 2;

absl::Status Unreadable(const std::string& part, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(part, ": ", why));
}

bool IsId(std::string_view bytes) { return NodeId::FromBytes(bytes).has_value(); }

template <typename Moves>
absl::Status CheckMoves(const Moves& moves, const std::string& part) {
  for (const proto::SlotMoveState& move : moves) {
    if (move.slot() >= kSlots) return Unreadable(part, absl::StrCat("there is no slot ", move.slot()));
    if (!IsId(move.peer())) return Unreadable(part, "malformed node id");
  }
  return absl::OkStatus();
}

absl::Status CheckMembers(const proto::NodeState& state, const NodeId& own) {
  if (static_cast<size_t>(state.nodes_size()) >= kMaxNodes) return Unreadable("the members", "too many");
  absl::flat_hash_set<NodeId> seen = {own};
  for (const proto::KnownNode& known : state.nodes()) {
    const absl::StatusOr<Record> record = ReadRecord(known.record());
    if (!record.ok()) return Unreadable("the record of a member", std::string(record.status().message()));
    const std::string part = absl::StrCat("the member ", record->id.Hex());
    if (!seen.insert(record->id).second) return Unreadable(part, "is listed twice");
    if (HighestEpochOf(*record) > kMaxSavedCounter) return Unreadable(part, "epoch out of range");
    if (!PlausibleIp(known.ip(), true)) return Unreadable(part, "malformed address");
  }
  return absl::OkStatus();
}

// What was promised, and to whom: forgetting any of it could make two primaries.
absl::Status CheckPromises(const proto::NodeState& state) {
  if (static_cast<size_t>(state.votes_size()) > kMaxVotes) return Unreadable("the votes given", "too many");
  for (const proto::CastVote& vote : state.votes()) {
    if (!IsId(vote.candidate()) || !IsId(vote.primary())) return Unreadable("the votes given", "malformed node id");
  }
  if (static_cast<size_t>(state.past_electorates_size()) > kMaxPastElectorates) {
    return Unreadable("the past electorates", "too many");
  }
  for (const proto::PastElectorate& past : state.past_electorates()) {
    for (const std::string& member : past.members()) {
      if (!IsId(member)) return Unreadable("the past electorates", "malformed node id");
    }
  }
  if (!state.predecessor().empty() && !IsId(state.predecessor())) {
    return Unreadable("the predecessor", "malformed node id");
  }
  if (!state.hold_for().empty() && !IsId(state.hold_for())) {
    return Unreadable("the replaced primary", "malformed node id");
  }
  if (!state.seat_to().empty() && !IsId(state.seat_to())) {
    return Unreadable("the heir of its voting right", "malformed node id");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Record> ReadOwnRecord(const proto::NodeState& state) {
  proto::NodeRecord own;
  if (!own.ParseFromString(state.own_record())) return absl::InvalidArgumentError("node record: not readable");
  const bool hostname = HostnameFault(own.hostname()).empty(), name = NodeNameFault(own.name()).empty();
  if (hostname && name) return ReadRecord(state.own_record());
  if (!hostname) own.clear_hostname();
  if (!name) own.clear_name();
  return ReadRecord(own.SerializeAsString());
}

absl::Status CheckState(const proto::NodeState& state) {
  if (state.format() < 1 || state.format() > kFormat) {
    return Unreadable("its contents",
                      absl::StrCat("of format ", state.format(), ", this program reads up to ", kFormat));
  }
  const absl::StatusOr<Record> own = ReadOwnRecord(state);
  if (!own.ok()) return Unreadable("this node's own record", std::string(own.status().message()));
  if (HighestEpochOf(*own) > kMaxSavedCounter) return Unreadable("this node's own record", "epoch out of range");
  if (state.current_epoch() > kMaxSavedCounter) return Unreadable("the current epoch", "out of range");
  if (absl::Status members = CheckMembers(state, own->id); !members.ok()) return members;
  if (absl::Status promises = CheckPromises(state); !promises.ok()) return promises;
  if (!quorum::Acceptor().Load(state)) return Unreadable("the votes of write-commit quorum", "malformed");
  if (absl::Status moves = CheckMoves(state.migrating(), "the slots that migrate"); !moves.ok()) return moves;
  return CheckMoves(state.importing(), "the slots that are imported");
}

}  // namespace skein::bus

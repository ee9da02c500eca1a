#include "bus/state/configuration.h"

#include <algorithm>
#include <string>
#include <utility>

#include "bus/state/invariants.h"
#include "bus/state/limits.h"

namespace skein::bus::quorum {
namespace {

// Stored configurations and release 0.5.0 have at most five entries in `voters`. A larger set is stored among the
// members, with this copy ID (real ones are odd) and reversed node IDs, and `voters` then has only a placeholder.
// Such a set is also written to `all_voters`, so that the next release can stop writing the other form.
constexpr size_t kMaxListedVoters = 5;
constexpr uint64_t kVoterCopy = 2;
constexpr char kPlaceholderVoter[] = "voters among members";

std::string Reversed(std::string bytes) {
  std::ranges::reverse(bytes);
  return bytes;
}

void EncodeVoters(const std::vector<NodeId>& voters, proto::GroupConfiguration* out) {
  if (voters.size() <= kMaxListedVoters) {
    for (const NodeId& voter : voters) out->add_voters(voter.Bytes());
    return;
  }
  out->add_voters(kPlaceholderVoter);
  for (const NodeId& voter : voters) {
    proto::GroupConfiguration::Member* const added = out->add_members();
    added->set_node(Reversed(voter.Bytes()));
    added->set_copy(kVoterCopy);
    out->add_all_voters(voter.Bytes());
  }
}

void EncodeVersion(const Version& version, proto::ConfigurationVersion* out) {
  out->set_generation(version.generation);
  out->set_founder(version.founder);
  out->set_number(version.number);
}

Version DecodeVersion(const proto::ConfigurationVersion& in) { return {in.generation(), in.founder(), in.number()}; }

bool DecodeId(const std::string& bytes, NodeId* out) {
  *out = NodeId::FromBytes(bytes).value_or(NodeId());
  return !out->empty();
}

bool DecodeTransfer(const proto::GroupConfiguration::Transfer& in, Transfer* out) {
  using Stage = Transfer::Stage;
  constexpr Stage kStages[] = {Stage::kExpected,  Stage::kInDoubt,   Stage::kGiven,
                               Stage::kLeftOver,  Stage::kAborted,   Stage::kOffered,
                               Stage::kMigrating, Stage::kRecalling, Stage::kImporting};
  const auto* const stage = std::ranges::find(kStages, in.stage(), [](Stage s) { return static_cast<uint32_t>(s); });
  if (stage == std::end(kStages)) return false;
  out->stage = *stage;
  out->epoch = in.epoch();
  out->peer_version = DecodeVersion(in.peer_version());
  out->by_key = in.by_key();
  out->source_term = in.source_term();
  return DecodeId(in.id(), &out->id) && DecodeId(in.peer_group(), &out->peer_group) &&
         ReadSlots(in.slots(), &out->slots) && !out->slots.empty() &&
         (out->by_key ? CountSlots(out->slots) == 1 && out->stage != Stage::kExpected : out->stage < Stage::kOffered);
}

bool DecodeLists(const proto::GroupConfiguration& in, Configuration* out) {
  if (std::cmp_greater(in.members_size(), kMaxMembers + kMaxVoters) ||
      std::cmp_greater(in.voters_size(), kMaxListedVoters) || std::cmp_greater(in.transfers_size(), kMaxTransfers) ||
      std::cmp_greater(in.admitted_size(), kMaxVoters) || std::cmp_greater(in.all_voters_size(), kMaxVoters)) {
    return false;
  }
  out->admitted.assign(in.admitted().begin(), in.admitted().end());
  const bool among_members = in.voters_size() == 1 && in.voters(0) == kPlaceholderVoter;
  for (const auto& member : in.members()) {
    if (among_members && member.copy() == kVoterCopy) {
      if (!DecodeId(Reversed(member.node()), &out->voters.emplace_back())) return false;
      continue;
    }
    out->members.push_back({NodeId(), member.copy()});
    if (!DecodeId(member.node(), &out->members.back().node) || member.copy() == 0) return false;
  }
  if (!among_members) {
    for (const std::string& voter : in.all_voters().empty() ? in.voters() : in.all_voters()) {
      if (!DecodeId(voter, &out->voters.emplace_back())) return false;
    }
  }
  if (out->members.size() > kMaxMembers || out->voters.size() > kMaxVoters) return false;
  for (const auto& transfer : in.transfers()) {
    if (!DecodeTransfer(transfer, &out->transfers.emplace_back())) return false;
  }
  // A voter that is listed twice would count twice.
  return std::ranges::adjacent_find(out->voters, std::greater_equal<>()) == out->voters.end();
}

}  // namespace

bool Configuration::HasMember(const Member& member) const { return std::ranges::count(members, member) != 0; }

bool Configuration::HasVoter(const NodeId& node) const { return std::ranges::count(voters, node) != 0; }

bool Configuration::Admits(uint64_t token) const { return token == 0 || std::ranges::count(admitted, token) != 0; }

const Transfer* Configuration::FindTransfer(const NodeId& id) const {
  const auto found = std::ranges::find(transfers, id, &Transfer::id);
  return found == transfers.end() ? nullptr : &*found;
}

Configuration Configuration::Successor() const {
  Configuration next = *this;
  ++next.version.number;
  return next;
}

bool Configuration::IsSuccessorOf(const Configuration& other) const {
  return group == other.group &&
         version == Version{other.version.generation, other.version.founder, other.version.number + 1};
}

void Encode(const Configuration& configuration, proto::GroupConfiguration* out) {
  out->Clear();
  out->set_group(configuration.group.Bytes());
  EncodeVersion(configuration.version, out->mutable_version());
  out->set_primary(configuration.primary.Bytes());
  out->set_term(configuration.term);
  out->set_epoch(configuration.epoch);
  for (const Member& member : configuration.members) {
    proto::GroupConfiguration::Member* const added = out->add_members();
    added->set_node(member.node.Bytes());
    added->set_copy(member.copy);
  }
  EncodeVoters(configuration.voters, out);
  for (const uint64_t token : configuration.admitted) out->add_admitted(token);
  WriteSlots(ToSet(configuration.slots), out->mutable_slots());
  for (const Transfer& transfer : configuration.transfers) {
    proto::GroupConfiguration::Transfer* const added = out->add_transfers();
    added->set_id(transfer.id.Bytes());
    added->set_stage(static_cast<uint32_t>(transfer.stage));
    added->set_peer_group(transfer.peer_group.Bytes());
    WriteSlots(ToSet(transfer.slots), added->mutable_slots());
    added->set_epoch(transfer.epoch);
    EncodeVersion(transfer.peer_version, added->mutable_peer_version());
    added->set_by_key(transfer.by_key);
    added->set_source_term(transfer.source_term);
  }
  out->set_ended(configuration.ended);
  out->set_takeovers(configuration.takeovers);
  out->set_assigned_unix_ms(configuration.assigned_unix_ms);
}

ConfigurationPtr Decode(const proto::GroupConfiguration& in) {
  auto out = std::make_shared<Configuration>();
  out->version = DecodeVersion(in.version());
  out->term = in.term();
  out->epoch = in.epoch();
  out->ended = in.ended();
  out->takeovers = in.takeovers();
  out->assigned_unix_ms = in.assigned_unix_ms();
  if (!DecodeId(in.group(), &out->group) || !DecodeId(in.primary(), &out->primary) || out->term == 0 ||
      out->version.number > kMaxNumber || out->version.generation > out->epoch || !DecodeLists(in, out.get()) ||
      !ReadSlots(in.slots(), &out->slots)) {
    return nullptr;
  }
  const bool usable = !out->voters.empty() && std::ranges::count(out->members, out->primary, &Member::node) != 0;
  return usable || out->ended ? out : nullptr;
}

}  // namespace skein::bus::quorum

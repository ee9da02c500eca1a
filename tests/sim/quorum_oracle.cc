#include "tests/sim/quorum_oracle.h"

#include "absl/strings/str_cat.h"

namespace skein::sim {

void QuorumOracle::OnConfiguration(const proto::GroupConfiguration& encoded) {
  const bus::quorum::Version version{encoded.version().generation(), encoded.version().founder(),
                                     encoded.version().number()};
  const std::string bytes = encoded.SerializeAsString();
  const auto [known, fresh] = decided_.try_emplace({encoded.group(), version}, bytes);
  if (!fresh) {
    if (compares_ && known->second != bytes) {
      Unsafe(absl::StrCat("A: a group has two configurations with number ", version.number));
    }
    return;
  }
  bus::quorum::ConfigurationPtr configuration = bus::quorum::Decode(encoded);
  if (configuration == nullptr) return Unsafe("a malformed configuration was decided");
  Term& term = terms_.try_emplace(configuration->term, Term{configuration->group, version}).first->second;
  term.first = std::min(term.first, version);
  TakeNewest(configuration);
}

void QuorumOracle::TakeNewest(const bus::quorum::ConfigurationPtr& configuration) {
  Group& group = groups_[configuration->group];
  const bus::quorum::ConfigurationPtr before = group.newest;
  if (before != nullptr && configuration->version < before->version) return;
  group.newest = configuration;
  if (configuration->ended) {
    group.ended = configuration->version;
    Lapse(group.serves);
  } else if (before != nullptr && configuration->IsSuccessorOf(*before) &&
             configuration->members.size() < std::min<size_t>(before->members.size(), min_replicas_ + 1)) {
    Unsafe("a replica was removed below min-replicas-to-write");
  }
  group.given.reset();
  for (const bus::quorum::Transfer& transfer : configuration->transfers) {
    if (transfer.stage == bus::quorum::Transfer::Stage::kGiven) group.given |= PartsOf(transfer.slots);
  }
  group.serves = PartsOf(configuration->slots) & ~group.given;
  for (const auto& [id, other] : groups_) {
    if (excused_ || &other == &group || (other.serves & group.serves).none()) continue;
    Unsafe("D: two groups have parts " + (other.serves & group.serves).to_string());
  }
}

void QuorumOracle::Lapse(Parts parts) {
  for (int p = 0; p < kParts; ++p) {
    if (!parts[p]) continue;
    seen_[p] = 0;
    ++eras_[p];
  }
}

void QuorumOracle::Excuse(bool excused) {
  if (std::exchange(excused_, excused) != excused) Lapse(~Parts());
}

Value QuorumOracle::Append(Value to) {
  values_.push_back({to, values_[to].depth + 1});
  return static_cast<Value>(values_.size() - 1);
}

bool QuorumOracle::Includes(Value value, Value earlier) const {
  if (earlier == 0) return true;
  while (values_[value].depth > values_[earlier].depth) value = values_[value].before;
  return value == earlier;
}

QuorumOracle::Start QuorumOracle::Begin(int part, uint64_t term) const {
  const auto found = terms_.find(term);
  const bool replaced = found != terms_.end() && found->second.first < groups_.at(found->second.group).serving;
  return {part, term, seen_[part], eras_[part], replaced};
}

void QuorumOracle::Complete(int n, const Start& start, Value value) {
  if (excused_ || start.era != eras_[start.part]) return;
  if (start.term == 0 && start.seen == 0) return;  // it began before the promise
  const auto broken = [&](const char* what) { Unsafe(absl::StrCat(what, ": node ", n, ", part ", start.part)); };
  if (start.replaced) return broken("C: a replaced primary has completed a command");
  Value& seen = seen_[start.part];
  if (!Includes(value, start.seen)) return broken("a reply lacks a write that a client had seen before");
  const bool newer = Includes(value, seen);
  if (!newer && !Includes(seen, value)) return broken("two replies show different histories");
  const auto term = terms_.find(start.term);
  if (term == terms_.end()) return;
  Group& group = groups_.at(term->second.group);
  if (term->second.first <= group.ended) return;
  group.serving = std::max(group.serving, term->second.first);
  if (!newer) return;
  for (Value v = value; v != seen; v = values_[v].before) {
    if (values_[v].denied) return broken("a write that was reported as not executed has taken effect");
  }
  seen = value;
}

const bus::quorum::Configuration* QuorumOracle::Keeper(int part) const {
  if (seen_[part] == 0) return nullptr;
  for (const auto& [id, group] : groups_) {
    if (group.serves[part]) return group.newest.get();
  }
  // Between "given" and "taken", the target must have it.
  for (const auto& [id, group] : groups_) {
    for (const bus::quorum::Transfer& transfer : group.newest->transfers) {
      if (transfer.stage != bus::quorum::Transfer::Stage::kGiven || !PartsOf(transfer.slots)[part]) continue;
      const bus::quorum::Configuration* const target = groups_.at(transfer.peer_group).newest.get();
      if (target->FindTransfer(transfer.id) != nullptr) return target;
    }
  }
  return nullptr;
}

void QuorumOracle::CheckMember(int n, int part, Value value) {
  if (Includes(value, seen_[part])) return;
  Unsafe(absl::StrCat("B: member ", n, " lacks a write to part ", part, " that a client has seen"));
}

}  // namespace skein::sim

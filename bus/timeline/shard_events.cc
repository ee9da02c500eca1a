#include "bus/timeline/shard_events.h"

#include <algorithm>
#include <set>
#include <utility>

#include "fmt/format.h"

namespace skein::bus::timeline {
namespace {

// A requested failover is given up after five seconds.
constexpr int64_t kRequestLastsMs = 5500;

struct Explanation {
  std::string text;
  bool planned = false;
};

Explanation Explain(FailoverCause cause, const std::string& old) {
  switch (cause) {
    case FailoverCause::kHandedOver:
      return {"at the request of " + old, true};
    case FailoverCause::kRequested:
      return {"in a manual failover", true};
    case FailoverCause::kForced:
      return {"by CLUSTER FAILOVER FORCE"};
    case FailoverCause::kTakeover:
      return {"by CLUSTER FAILOVER TAKEOVER, which may have lost writes"};
    case FailoverCause::kShutdown:
      return {"because " + old + " was shutting down", true};
    case FailoverCause::kDrain:
      return {"because " + old + " was being drained", true};
    case FailoverCause::kSpread:
      return {"to spread the primaries over zones and hosts", true};
    case FailoverCause::kLostData:
      return {"because " + old + " had restarted without all its data"};
    case FailoverCause::kDisk:
      return {"because " + old + " could not write to its disk"};
    case FailoverCause::kStalled:
      return {"because " + old + " had stalled"};
    case FailoverCause::kRefused:
      return {"because " + old + " no longer accepted connections"};
    case FailoverCause::kSilent:
      return {"because " + old + " had stopped responding"};
    case FailoverCause::kRestarted:
      return {"because " + old + " had restarted"};
    case FailoverCause::kPortUnreachable:
      return {"because " + old + " could not be reached on its client port"};
    case FailoverCause::kNoMajority:
      return {"because " + old + " had lost contact with most voters"};
    case FailoverCause::kOtherNode:
      return {"because " + old + " was gone, and a node with another ID answered at its address"};
    case FailoverCause::kForgotten:
      return {"because " + old + " had been removed from the cluster"};
    case FailoverCause::kUnusable:
      break;
  }
  return {"because " + old + " was running but not serving its replicas"};
}

Entry PromotionEntry(const Fact& elected, const Topology& before, const Topology& after, int64_t now_ms) {
  const Entry::Node me = Named(after.me()), old = Named(after, elected.node);
  const bool replaces = old.id() != me.id();
  if (!elected.reason.empty()) {
    Entry entry = MakeEntry(Section::kFailovers, "failover", me,
                            fmt::format("{} {}. Acknowledged writes may be lost.", me.name(), elected.reason));
    entry.set_warning(true);
    if (replaces) *entry.mutable_peer() = old;
    return entry;
  }
  if (!replaces && before.me().primary && elected.cause != FailoverCause::kTakeover) {
    return MakeEntry(Section::kRoles, "role", me, me.name() + " was elected primary of its shard again.");
  }
  const Explanation why = Explain(elected.cause, replaces ? old.name() : "the previous one");
  const int64_t duration_ms = std::max<int64_t>(0, now_ms - elected.since_ms);
  Entry entry = MakeEntry(
      why.planned ? Section::kPlannedFailovers : Section::kFailovers, "failover", me,
      fmt::format("{} {} primary {}. The failover took {}.", me.name(),
                  replaces ? "replaced " + old.name() + " as" : "became", why.text, ElapsedText(duration_ms)));
  entry.set_warning(!why.planned);
  entry.set_duration_ms(duration_ms);
  if (replaces) *entry.mutable_peer() = old;
  return entry;
}

std::string PrimaryId(const Topology& topology) {
  const NodeIndex primary = topology.me().primary_index;
  return topology.me().primary || primary == kNobody ? "" : topology.nodes[primary].id();
}

const ShardConfiguration* OwnConfiguration(const Topology& topology) {
  const auto found = std::ranges::find(topology.quorum.groups, topology.me().shard_id(), &ShardConfiguration::shard_id);
  return found == topology.quorum.groups.end() ? nullptr : &*found;
}

std::set<std::string> InSyncIds(const Topology& topology, const ShardConfiguration& configuration) {
  std::set<std::string> ids;
  for (const NodeIndex member : configuration.members) {
    if (member != kNobody) ids.insert(topology.nodes[member].id());
  }
  return ids;
}

}  // namespace

void ShardEvents::OnFact(const Fact& fact, int64_t now_ms) {
  if (request_.has_value() && now_ms - request_->last_ms > kRequestLastsMs) request_.reset();
  switch (fact.type) {
    case Fact::Type::kFailoverAsked:
      // A primary that grants this node's request does not know the cause.
      if (!request_.has_value() || (fact.cause != request_->cause && fact.cause != FailoverCause::kHandedOver)) {
        request_ = Request{fact.cause, now_ms, now_ms, ""};
      }
      request_->restart = fact.reason;
      request_->last_ms = now_ms;
      break;
    case Fact::Type::kElected: {
      elected_ = fact;
      const std::optional<Request> request = std::exchange(request_, std::nullopt);
      if (!request.has_value()) break;
      // A primary can fail in the middle of a planned failover.
      const bool planned = Explain(request->cause, "").planned;
      const bool gone = fact.cause == FailoverCause::kRefused || fact.cause == FailoverCause::kSilent;
      if (planned && gone && !fact.responsive) break;
      elected_->cause = request->cause;
      elected_->reason = request->restart;
      // Any other request is the response to a fault, which may have stopped the shard much earlier.
      elected_->since_ms = planned ? request->first_ms : std::min(request->first_ms, fact.since_ms);
      break;
    }
    case Fact::Type::kRemoving:
      removals_[fact.node] = fact.reason;
      break;
  }
}

void ShardEvents::OnTopology(const Topology& before, const Topology& after, int64_t now_ms, std::vector<Entry>* out) {
  const Entry::Node me = Named(after.me());
  if (elected_.has_value() && after.me().primary) {
    out->push_back(PromotionEntry(*elected_, before, after, now_ms));
    elected_.reset();
  }
  if (const std::string id = PrimaryId(after); !id.empty() && id != PrimaryId(before)) {
    elected_.reset();
    const Entry::Node primary = Named(after, id);
    out->push_back(MakeEntry(Section::kRoles, "role", me, me.name() + " became a replica of " + primary.name() + "."));
    *out->back().mutable_peer() = primary;
  }
  if (after.me().replaced_lost_shard && !before.me().replaced_lost_shard) {
    out->push_back(MakeEntry(Section::kFailovers, "state", me,
                             me.name() + " took over the slots of a lost shard, whose keys are gone."));
    out->back().set_warning(true);
  }
  CompareInSync(before, after, out);
}

void ShardEvents::CompareInSync(const Topology& before, const Topology& after, std::vector<Entry>* out) {
  const ShardConfiguration* const previous = OwnConfiguration(before);
  const ShardConfiguration* const current = OwnConfiguration(after);
  if (current == nullptr || current->primary != 0) return removals_.clear();
  const Entry::Node me = Named(after.me());
  const std::set<std::string> was = previous == nullptr ? std::set{me.id()} : InSyncIds(before, *previous);
  const std::set<std::string> is = InSyncIds(after, *current);
  const auto add = [&](const Entry::Node& node, bool left, const std::string& reason) {
    out->push_back(
        MakeEntry(Section::kInSync, "in-sync", node,
                  fmt::format("{} {} the in-sync set of {}{}. {} {} in sync.", node.name(), left ? "left" : "joined",
                              me.name(), reason, is.size(), is.size() == 1 ? "copy is" : "copies are")));
    out->back().set_warning(left);
    *out->back().mutable_peer() = me;
  };
  for (const std::string& id : was) {
    if (!is.contains(id)) add(Named(before, id), true, removals_.contains(id) ? " because it " + removals_[id] : "");
  }
  for (const std::string& id : is) {
    if (!was.contains(id) && id != me.id()) add(Named(after, id), false, "");
  }
  std::erase_if(removals_, [&](const auto& removal) { return !is.contains(removal.first); });
}

}  // namespace skein::bus::timeline

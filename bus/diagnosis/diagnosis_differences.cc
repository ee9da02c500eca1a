// Users, function libraries and settings that differ between nodes.
#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bus/diagnosis/access_rules.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {
namespace {

constexpr size_t kMostNamed = 5;
constexpr size_t kLongestValue = 100;

// Those that can hold data, and have reported what is compared here.
Nodes Comparable(const Cluster& cluster, const Nodes& nodes) {
  return Where(nodes, [&](NodeIndex node) {
    return !cluster[node].witness && cluster.account(node) != nullptr && cluster.account(node)->has_access();
  });
}

using NodesByDigest = std::map<uint64_t, Nodes>;

std::string Variants(const Cluster& cluster, const NodesByDigest& groups) {
  std::vector<std::string> texts;
  for (const auto& [digest, nodes] : groups) {
    if (texts.size() < kMostNamed) texts.push_back(cluster.Names(nodes));
  }
  return absl::StrCat(groups.size(), " variants: on ", absl::StrJoin(texts, "; on "));
}

// " (app, default)", or nothing if the nodes do not list all their users.
std::string DifferingUsers(const Cluster& cluster, const NodesByDigest& groups) {
  std::map<std::pair<std::string, uint64_t>, size_t> seen;
  for (const auto& [digest, nodes] : groups) {
    const proto::AccessRules& rules = cluster.account(nodes.front())->access();
    if (rules.incomplete()) return "";
    for (const proto::AccessRules::User& user : rules.user()) {
      if (user.digest() != 0) ++seen[{user.name(), user.digest()}];
    }
  }
  std::set<std::string> names;
  for (const auto& [user, count] : seen) {
    if (count != groups.size() && IsPlainWord(user.first) && names.size() < kMostNamed) names.insert(user.first);
  }
  return names.empty() ? "" : absl::StrCat(" (", absl::StrJoin(names, ", "), ")");
}

// Nodes may differ deliberately, so an existing cluster never begins to share by itself.
const char* SuggestSharing(const Cluster& cluster) {
  const auto shares = [&](NodeIndex node) { return cluster.account(node)->has_shared_state(); };
  if (std::ranges::any_of(Comparable(cluster, cluster.members()), shares)) return "";
  return " To keep them equal from then on, run skein-admin config HOST:PORT set cluster-shared-state yes --save, "
         "which "
         "needs cluster-secret or tls-cluster.";
}

void CheckUsers(const Cluster& cluster, Findings* out) {
  NodesByDigest groups;
  for (const NodeIndex node : Comparable(cluster, cluster.members())) {
    groups[cluster.account(node)->access().users()].push_back(node);
  }
  if (groups.size() < 2) return;
  out->push_back(
      {kRisk,
       "unequal-users",
       absl::StrCat("Users differ", DifferingUsers(cluster, groups),
                    ", so a failover or migration can lock clients out or undo a revocation. There are ",
                    Variants(cluster, groups)),
       absl::StrCat("Compare them with skein-admin acl HOST:PORT diff, and correct them with its actions setuser and "
                    "deluser.",
                    SuggestSharing(cluster)),
       {},
       "The clients of a user that you delete are disconnected."});
}

void CheckWeakerAccess(const Cluster& cluster, Findings* out) {
  std::map<std::pair<bool, uint64_t>, NodeIndex> sources;  // one for each variant
  for (const NodeIndex owner : cluster.owners()) {
    if (const proto::NodeStatus* const status = cluster.account(owner)) {
      sources.emplace(std::pair(status->requires_password(), status->access().data_users()), owner);
    }
  }
  std::map<std::pair<NodeIndex, std::string>, Nodes> weaker;
  for (const NodeIndex node : cluster.members()) {
    if (cluster[node].witness || cluster.account(node) == nullptr) continue;
    for (const auto& [variant, source] : sources) {
      std::string why = WhyWeaker(*cluster.account(node), *cluster.account(source));
      if (why.empty()) continue;
      weaker[{source, std::move(why)}].push_back(node);
      break;
    }
  }
  for (const auto& [cause, nodes] : weaker) {
    out->push_back({kRisk, "weaker-access",
                    absl::StrCat("No data moves automatically from ", cluster.Name(cause.first), " to ",
                                 cluster.Names(nodes), ", whose access rules are weaker: ", cause.second),
                    "Give the node the same users and passwords as the others, also in its configuration file. "
                    "Balancing and replica placement then resume."});
  }
}

// Replicas get theirs through replication, and new primaries with their first slots.
void CheckLibraries(const Cluster& cluster, Findings* out) {
  NodesByDigest groups;
  for (const NodeIndex node : Comparable(cluster, cluster.owners())) {
    groups[cluster.account(node)->libraries()].push_back(node);
  }
  if (groups.size() < 2) return;
  out->push_back(
      {kRisk,
       "unequal-libraries",
       "Function libraries differ, so FCALL depends on the slot. There are " + Variants(cluster, groups),
       absl::StrCat(
           "Compare the replies to FUNCTION LIST WITHCODE, and send FUNCTION LOAD REPLACE or FUNCTION DELETE to "
           "every primary.",
           SuggestSharing(cluster)),
       {},
       "The code that you replace or delete."});
}

std::string Printable(const std::string& value) {
  const bool plain = value.size() <= kLongestValue && std::ranges::all_of(value, absl::ascii_isprint);
  return plain ? absl::StrCat("'", value, "'") : "another value";
}

// Unlike kSharedSettings, these may differ on purpose.
void CheckOtherSettings(const Cluster& cluster, Findings* out) {
  const Nodes nodes = Comparable(cluster, cluster.members());
  std::map<std::string, std::map<NodeIndex, std::string>> settings;
  for (const NodeIndex node : nodes) {
    for (const auto& setting : cluster.account(node)->other_setting()) {
      if (IsPlainWord(setting.name())) settings[setting.name()][node] = Printable(setting.value());
    }
  }
  for (const auto& [name, values] : settings) {
    std::map<std::string, Nodes> groups;
    for (const NodeIndex node : nodes) groups[values.contains(node) ? values.at(node) : "the default"].push_back(node);
    if (groups.size() < 2) continue;
    std::vector<std::string> texts;
    texts.reserve(groups.size());
    for (const auto& [value, its] : groups) texts.push_back(absl::StrCat(value, " on ", cluster.Names(its)));
    out->push_back(
        {kNote, "unequal-setting", absl::StrCat(name, " differs: ", absl::StrJoin(texts, "; ")),
         absl::StrCat("Unless that is intended, run skein-admin config HOST:PORT set ", name, " VALUE --save.")});
  }
}

void CheckSharedState(const Cluster& cluster, Findings* out) {
  std::map<std::string, Nodes> problems;
  Nodes off;
  bool active = false;
  for (const NodeIndex node : cluster.members()) {
    const proto::NodeStatus* const status = cluster.account(node);
    if (status == nullptr) continue;
    active |= status->shared_state().active();
    if (!status->has_shared_state()) off.push_back(node);
    if (!status->shared_state().problem().empty()) problems[status->shared_state().problem()].push_back(node);
  }
  if (active && !off.empty()) problems["cluster-shared-state is off there"] = off;
  for (const auto& [problem, nodes] : problems) {
    out->push_back(
        {kRisk, "shared-state",
         absl::StrCat("Users, settings and functions are not fully shared on ", cluster.Names(nodes), ": ", problem),
         "Sharing starts when every node is up and has cluster-shared-state yes, the same users and the same "
         "libraries. After that, a change needs a majority of the nodes. If the nodes are meant to differ, set "
         "cluster-shared-state no on all of them. See docs/shared-state.md."});
    // Nodes report only a text. The two about members that do not answer both advise forgetting them.
    if (problem.find("gone for good") != std::string::npos) out->back().caused_by = cluster.Lost(cluster.members());
    if (problem.starts_with("this node cannot save it")) {
      out->back().fix = "Free space or repair the disk there. The node then saves the shared state without a restart.";
      out->back().runbook = "ops/runbooks/disk-full.md";
    } else if (problem.starts_with("cannot apply ")) {
      out->back().fix =
          "Remove the cause on that node and repeat the change, or choose a value that every node accepts.";
    } else if (problem.starts_with("this node's configuration ")) {
      out->back().fix =
          "To put it into force, make the same change with ACL SETUSER, ACL DELUSER or skein-admin config set. To keep "
          "what the cluster has, run CONFIG REWRITE on that node, or ACL SAVE if it has an aclfile.";
    }
  }
}

}  // namespace

void CheckDifferences(const Cluster& cluster, Findings* out) {
  CheckSharedState(cluster, out);
  CheckWeakerAccess(cluster, out);
  CheckUsers(cluster, out);
  CheckLibraries(cluster, out);
  CheckOtherSettings(cluster, out);
}

}  // namespace skein::bus::diagnosis

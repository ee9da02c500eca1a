#include "bus/diagnosis/causes.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus {
namespace diagnosis {
namespace {

// A zone, host or single node of which nothing answers.
struct LostDomain {
  std::string level;
  std::string name;
  Nodes nodes;
};

// "a, b and c", or the first few and how many more.
std::string Enumeration(std::vector<std::string> items) {
  constexpr size_t kListed = 6;
  if (items.size() == 1) return items[0];
  const std::string last = items.size() > kListed ? absl::StrCat(items.size() - kListed, " more") : items.back();
  items.resize(std::min(items.size() - 1, kListed));
  return absl::StrCat(absl::StrJoin(items, ", "), " and ", last);
}

std::string NameAndAddress(const Cluster& cluster, NodeIndex node) {
  const std::string& name = cluster[node].name();
  return name.empty() ? cluster.Name(node) : absl::StrCat(name, " (", cluster.Name(node), ")");
}

std::string InZone(const TopologyNode& node) { return node.zone().empty() ? "" : " in zone " + node.zone(); }

// The widest first. The failure of a zone's or host's only node says nothing about the zone or host.
std::vector<LostDomain> LostDomains(const Cluster& cluster) {
  std::vector<LostDomain> lost;
  std::vector<bool> unexplained(cluster.topology().nodes.size());
  for (const NodeIndex node : cluster.Lost(cluster.members())) unexplained[node] = true;
  const auto is_unexplained = [&](NodeIndex node) -> bool { return unexplained[node]; };
  for (const DomainLevel* level : {&kZoneLevel, &kHostLevel}) {
    std::map<std::string, Nodes> domains;
    for (const NodeIndex node : cluster.members()) {
      domains[std::string(cluster[node].location().*level->domain)].push_back(node);
    }
    for (const auto& [name, nodes] : domains) {
      if (name.empty() || nodes.size() < 2 || !std::ranges::all_of(nodes, is_unexplained)) continue;
      lost.push_back({level->name, level == &kZoneLevel ? name : name + InZone(cluster[nodes[0]]), nodes});
      for (const NodeIndex node : nodes) unexplained[node] = false;
    }
  }
  Nodes single = Where(cluster.members(), is_unexplained);
  std::ranges::sort(single, {}, [&](NodeIndex node) { return NameAndAddress(cluster, node); });
  for (const NodeIndex node : single) {
    lost.push_back({"node", NameAndAddress(cluster, node) + InZone(cluster[node]), {node}});
  }
  return lost;
}

FindingGroup Summarize(const Cluster& cluster, const std::vector<LostDomain>& domains) {
  Nodes nodes;
  std::vector<std::string> subjects, names;
  for (const LostDomain& domain : domains) {
    subjects.push_back(absl::StrCat(domain.level, " ", domain.name));
    for (const NodeIndex node : domain.nodes) {
      nodes.push_back(node);
      names.push_back(NameAndAddress(cluster, node));
    }
  }
  std::ranges::sort(names);
  std::string text = absl::StrCat(Enumeration(subjects), domains.size() == 1 ? " is" : " are", " unreachable");
  text[0] = absl::ascii_toupper(static_cast<unsigned char>(text[0]));
  if (nodes.size() > domains.size()) absl::StrAppend(&text, ": ", Enumeration(names));
  std::string fix =
      absl::StrCat("Restore the network, or restart ",
                   nodes.size() == 1 ? "the node with its data directory" : "the nodes with their data directories",
                   ". Otherwise fix each consequence.");
  if (const proto::NodeStatus* const own = cluster.answer(0); own != nullptr && !own->certificate_directive().empty()) {
    fix += " With tls-cluster, first check the logs for rejected TLS certificates, which also make nodes unreachable.";
  }
  const std::string may_lose = "Depends on the fix; see each consequence.";
  return {{kRisk, domains[0].level + "-unreachable", text, fix, {}, may_lose, "ops/runbooks/lost-node.md"}, nodes};
}

std::vector<FindingGroup> Group(const Cluster& cluster, std::span<const Finding> findings) {
  // Such a node's view of the cluster is not to be acted on.
  const bool misled = cluster.topology().bootstrap_conflict.has_value();
  const std::vector<LostDomain> domains = misled ? std::vector<LostDomain>() : LostDomains(cluster);
  // Lost nodes have the same label if they are in one group.
  std::vector<size_t> label(cluster.topology().nodes.size(), domains.size());
  for (size_t i = 0; i < domains.size(); ++i) {
    for (const NodeIndex node : domains[i].nodes) label[node] = i;
  }
  for (const Finding& finding : findings) {
    for (const NodeIndex node : finding.caused_by) {
      const size_t own = label[node], first = label[finding.caused_by[0]];
      if (own != first) std::ranges::replace(label, std::max(own, first), std::min(own, first));
    }
  }
  std::map<size_t, std::vector<LostDomain>> merged;
  for (const LostDomain& domain : domains) merged[label[domain.nodes[0]]].push_back(domain);

  std::vector<FindingGroup> groups;
  for (const auto& [its_label, its_domains] : merged) {
    FindingGroup& group = groups.emplace_back(Summarize(cluster, its_domains));
    for (size_t i = 0; i < findings.size(); ++i) {
      if (findings[i].caused_by.empty() || label[findings[i].caused_by[0]] != its_label) continue;
      group.consequences.push_back(i);
      group.summary.severity = std::min(group.summary.severity, findings[i].severity);
    }
  }
  for (const Finding& finding : findings) {
    if (finding.caused_by.empty()) groups.push_back({finding});
  }
  std::ranges::stable_sort(groups, {}, [](const FindingGroup& group) { return group.summary.severity; });
  return groups;
}

}  // namespace
}  // namespace diagnosis

std::vector<FindingGroup> GroupByCause(const Topology& topology, std::span<const proto::NodeStatus* const> accounts,
                                       std::span<const Finding> findings) {
  return diagnosis::Group(diagnosis::Cluster(topology, accounts), findings);
}

}  // namespace skein::bus

#include "bus/diagnosis.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "bus/diagnosis_checks.h"

namespace skein::bus {
namespace diagnosis {

Cluster::Cluster(const Topology& topology, std::span<const proto::NodeStatus* const> accounts)
    : topology_(topology), accounts_(accounts), replicas_(topology.nodes.size()) {
  for (size_t i = 0; i < topology.nodes.size(); ++i) {
    const TopologyNode& node = topology.nodes[i];
    if (node.handshake) continue;
    const auto index = static_cast<NodeIndex>(i);
    members_.push_back(index);
    if (node.slot_count != 0) owners_.push_back(index);
    if (!node.primary && node.primary_index != kNobody) replicas_[node.primary_index].push_back(index);
  }
}

const Nodes& Cluster::Voters(NodeIndex owner) const {
  const auto named = std::ranges::find(topology_.electorates, owner, &NamedElectorate::primary);
  return named == topology_.electorates.end() ? owners_ : named->voters;
}

Nodes Cluster::Up(const Nodes& nodes) const {
  return Where(nodes, [this](NodeIndex node) { return IsUp(node); });
}

Nodes Cluster::Down(const Nodes& nodes) const {
  return Where(nodes, [this](NodeIndex node) { return node != kNobody && !IsUp(node); });
}

bool Cluster::IsSynced(NodeIndex replica) const {
  return !(*this)[replica].loading && (account(replica) == nullptr || account(replica)->data_age_ms() >= 0);
}

std::string Cluster::Host(NodeIndex node) const {
  const std::string& ip = (*this)[node].ip();
  if (ip.empty()) return node == 0 ? "127.0.0.1" : "NODE_HOST";
  return IsPlainWord(ip) ? ip : "NODE_HOST";
}

std::string Cluster::Name(NodeIndex node) const {
  return absl::StrCat(Host(node), ":", (*this)[node].client_port(/*tls=*/false));
}

std::string Cluster::Names(const Nodes& nodes) const {
  constexpr size_t kNamed = 4;
  std::string text;
  for (size_t i = 0; i < std::min(nodes.size(), kNamed); ++i)
    absl::StrAppend(&text, i == 0 ? "" : ", ", Name(nodes[i]));
  if (nodes.size() > kNamed) absl::StrAppend(&text, " and ", nodes.size() - kNamed, " more");
  return text;
}

std::string Cluster::Command(NodeIndex node, const std::string& words) const {
  return absl::StrCat("redis-cli", (*this)[node].port == 0 ? " --tls" : "", " -h ", Host(node), " -p ",
                      (*this)[node].client_port(/*tls=*/false), " ", words);
}

bool IsPlainWord(const std::string& word) {
  const auto plain = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == ':' || c == '-' || c == '_';
  };
  return !word.empty() && std::ranges::all_of(word, plain);
}

}  // namespace diagnosis

const char* SeverityName(Finding::Severity severity) {
  constexpr const char* kNames[] = {"problem", "risk", "note"};
  return kNames[static_cast<size_t>(severity)];
}

std::vector<Finding> Diagnose(const Topology& topology, std::span<const proto::NodeStatus* const> accounts,
                              int64_t unix_ms) {
  const diagnosis::Cluster cluster(topology, accounts);
  std::vector<Finding> findings;
  // A standalone node, or one that is still starting, has no view of a cluster to give advice on.
  if (topology.version != 0) {
    CheckOutages(cluster, &findings);
    CheckRedundancy(cluster, &findings);
  }
  CheckNodes(cluster, unix_ms, &findings);
  std::ranges::stable_sort(findings, {}, &Finding::severity);
  if (findings.size() > kMaxFindings) findings.resize(kMaxFindings);
  return findings;
}

}  // namespace skein::bus

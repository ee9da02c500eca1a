#include "bus/placement/formation_wait.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/placement/idle.h"

namespace skein::bus {
namespace {

constexpr char kTakesNoPart[] = " takes no part, because it started with keys or without cluster-primaries";
constexpr char kHowToLoad[] =
    "To load a cluster's RDB files, start the nodes with empty data directories and run 'skein-admin restore'; or give "
    "each node the slots of its keys with CLUSTER ADDSLOTSRANGE.";

std::string NameOrId(const NodeTable& table, const NodeId& id) {
  const Node* const node = table.Find(id);
  return node == nullptr ? id.Hex() : Name(*node);
}

std::string WantedSize(const EngineOptions& options) {
  return absl::StrCat("cluster-primaries ", options.form_primaries, " and cluster-replicas ", options.form_replicas);
}

}  // namespace

FormationWait WaitForNodes(const NodeTable& table, const EngineOptions& options, size_t present) {
  const size_t wanted = size_t{options.form_primaries} * (1 + options.form_replicas);
  FormationWait wait{
      absl::StrCat(WantedSize(options), " need ", wanted, " new nodes, and this node reaches ", present,
                   ", including itself"),
      absl::StrCat("Start ", wanted - present, " more, or lower those numbers on all nodes. If they are running, ",
                   options.seeds.empty()
                       ? "set cluster-seeds, or introduce them with CLUSTER MEET."
                       : "give all nodes the same cluster-seeds, each with its bus port: without one, "
                         "a node finds only nodes that have the same bus port as itself.",
                   " CLUSTER EVENTS shows whether they refuse this node's password, secret or certificate.")};
  const auto excluded = std::ranges::find_if(
      table.all(), [](const auto& node) { return !MayTakePart(*node) && !node->record().witness; });
  if (excluded != table.all().end()) {
    absl::StrAppend(&wait.reason, "; ", Name(**excluded), kTakesNoPart);
    absl::StrAppend(&wait.remedy, " ", kHowToLoad);
  }
  return wait;
}

FormationWait WaitForAgreement(const NodeTable& table, const EngineOptions& options, const NodeId& node) {
  return {absl::StrCat("enough nodes are present, but ", NameOrId(table, node),
                       " has not agreed on a plan with the others"),
          absl::StrCat("If this lasts, check that every node has ", WantedSize(options),
                       ", and can connect to the bus port of every other node.")};
}

FormationWait WaitForPrimary(const NodeTable& table, const NodeId& primary) {
  return {absl::StrCat(NameOrId(table, primary), " is to be a primary, but has not taken its slots"),
          "Restart it if it is down, or start another empty node, which then takes its place."};
}

FormationWait WaitForData(const std::vector<const Node*>& with_data) {
  if (with_data.size() == 1) {
    return {absl::StrCat(Name(*with_data[0]),
                         " has data, and becomes the primary once it has cluster-primaries 1 and reaches as many empty "
                         "nodes as cluster-replicas"),
            "Check its directives, and start the other nodes with empty data directories."};
  }
  return {absl::StrCat("both ", Name(*with_data[0]), " and ", Name(*with_data[1]), " have data"),
          "Keep it on one node, and restart the others without their AOF and RDB files."};
}

FormationWait WaitAsBystander(const NodeTable& table, bool configured) {
  const auto forming = std::ranges::find_if(table.all(), [](const auto& node) { return node->record().may_form; });
  const bool witness = table.self()->record().witness;
  if (configured && !witness) return {"this node takes no part, because it started with keys", kHowToLoad};
  if (forming == table.all().end()) return {};
  return {witness ? "this node is a witness, and waits for the others"
                  : "this node takes no part, because it has no cluster-primaries",
          absl::StrCat("Ask ", Name(**forming), " with CLUSTER DOCTOR what it is waiting for.")};
}

}  // namespace skein::bus

// skein-admin status: a table of nodes, roles, slots, keys, memory and links.
#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>
#include <optional>
#include <set>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/identities.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/server_names.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/findings.h"
#include "ops/admin/node_status.h"

namespace skein::admin {
namespace {

using NodeStatuses = std::vector<NodeStatus>;

constexpr int kSlotBarCells = 32;

struct Totals {
  bool clients_affected = false;
  size_t up = 0;
  Slots served;
  int64_t keys = 0;
  int64_t epoch = 0;
  std::set<std::string> quorum_states;
  bool in_memory = false;  // while the quorum modes are mixed, only the weaker promise holds
  bool unattended = false;
  bool well = true;
  bool unsharded = false;
  const NodeStatus* standby = nullptr;  // the node that knows most about the link, unless the cluster accepts writes
};

// Without a link, a node that has restarted knows only a part of the lag.
bool KnowsLinkBetter(const NodeStatus& node, const NodeStatus* other) {
  if (node.standby_role.empty() || node.standby_role == "primary") return false;
  return other == nullptr || std::pair(node.standby_following, node.standby_lag_ms) >
                                 std::pair(other->standby_following, other->standby_lag_ms);
}

std::string StandbyLine(const NodeStatus* node) {
  if (node == nullptr) return "";
  if (node->standby_role != "standby") return "  it refuses writes until a switchover or rejoin has finished\n";
  return fmt::format("  it is a read-only standby, {} behind its source{}\n",
                     DurationText(static_cast<double>(node->standby_lag_ms) / 1000),
                     node->standby_following ? "" : "; the link is stopped or still copying");
}

Totals TotalsOf(const NodeStatuses& nodes) {
  Totals totals;
  for (const NodeStatus& node : nodes) {
    totals.well = totals.well && node.up() && node.cluster_state == "ok" && (node.primary || node.following);
    totals.clients_affected = totals.clients_affected || node.clients_failing || node.slow_commits;
    totals.up += node.up() ? 1 : 0;
    totals.unsharded = totals.unsharded || node.unsharded;
    totals.in_memory = totals.in_memory || node.in_memory;
    totals.unattended = totals.unattended || node.unattended;
    totals.served |= node.slots;
    if (KnowsLinkBetter(node, totals.standby)) totals.standby = &node;
    if (node.primary || node.id.empty()) totals.keys += node.keys;
    totals.epoch = std::max(totals.epoch, node.epoch);
    if (!node.quorum_state.empty()) totals.quorum_states.insert(node.quorum_state);
  }
  return totals;
}

const NodeStatus* PrimaryOf(const NodeStatus& replica, const NodeStatuses& nodes) {
  if (replica.primary_id.empty()) return nullptr;
  const auto found = std::ranges::find(nodes, replica.primary_id, &NodeStatus::id);
  return found != nodes.end() && found->primary ? &*found : nullptr;
}

// Replicas follow their primaries.
NodeStatuses GroupedByShard(const NodeStatuses& nodes) {
  NodeStatuses ordered;
  for (const NodeStatus& node : nodes) {
    if (PrimaryOf(node, nodes) != nullptr) continue;
    ordered.push_back(node);
    for (const NodeStatus& other : nodes) {
      if (other.primary_id == node.id && PrimaryOf(other, nodes) == &node) ordered.push_back(other);
    }
  }
  return ordered;
}

// The replica that would take over.
const NodeStatus* SuccessorOf(const NodeStatus& primary, const NodeStatuses& nodes) {
  const NodeStatus* best = nullptr;
  for (const NodeStatus& node : nodes) {
    if (node.primary_id != primary.id || !node.following || node.out_of_sync) continue;
    if (best == nullptr || node.offset > best->offset) best = &node;
  }
  return best;
}

int64_t BytesBehind(const NodeStatus& replica, const NodeStatus& primary) {
  return std::max<int64_t>(0, primary.offset - replica.offset);
}

const char* RoleName(const NodeStatus& node) { return node.witness ? "witness" : node.primary ? "primary" : "replica"; }

std::string RoleText(const NodeStatus& node, const NodeStatuses& nodes) {
  const NodeStatus* const primary = PrimaryOf(node, nodes);
  if (primary == nullptr) return RoleName(node);
  const Address& address = primary->address;
  return fmt::format("replica of {}, {} behind{}",
                     address.host == node.address.host ? std::to_string(address.port) : address.Text(),
                     ShortSizeText(BytesBehind(node, *primary)), SuccessorOf(*primary, nodes) == &node ? ", next" : "");
}

struct Health {
  std::string text;
  Style style;
};

Health HealthOf(const NodeStatus& node, const NodeStatuses& nodes) {
  using State = NodeStatus::State;
  if (node.state == State::kDown) return {"down", Style::kRed};
  if (IsWrongNode(node.error)) return {"another node has this address", Style::kRed};
  if (node.state == State::kSilent) {
    const bool silent =
        absl::IsUnavailable(node.error) && ErrorOf(node.error) == ServerError::kNone && !IsUntrusted(node.error);
    return {silent ? "does not answer" : Message(node.error), Style::kRed};
  }
  if (node.state == State::kLoading) {
    return {node.loaded_percent.empty() ? "loading" : "loading " + node.loaded_percent + " %", Style::kYellow};
  }
  if (!node.stopped.empty()) return {"stopped: " + node.stopped, Style::kRed};
  if (node.cluster_state != "ok") return {"cluster " + node.cluster_state, Style::kRed};
  const auto running = std::ranges::count_if(nodes, &NodeStatus::up);
  if (!node.id.empty() && node.links_out + 1 < running) return {"linking", Style::kYellow};
  if (!node.primary && !node.following) return {"not following", Style::kYellow};
  if (node.awaits_admission()) return {"not in sync", Style::kYellow};
  if (node.clients_failing) return {"clients are failing", Style::kRed};
  if (node.slow_commits) return {"slow commits", Style::kRed};
  return {"ok", Style::kGreen};
}

std::string HealthMark(const Health& health) {
  const bool bad = health.style == Style::kRed;
  const char* const mark = CanDrawUnicode() ? (bad ? "○ " : "● ") : (bad ? "- " : "+ ");
  return Paint(mark + SafeText(health.text), health.style);
}

std::string SlotBar(const Slots& slots) {
  constexpr int kPerCell = kSlots / kSlotBarCells;
  const bool unicode = CanDrawUnicode();
  std::string bar;
  for (int first = 0; first < kSlots; first += kPerCell) {
    const bool full = (slots >> first << (kSlots - kPerCell)).count() > kPerCell / 2;
    bar += unicode ? (full ? "█" : "·") : (full ? "#" : ".");
  }
  return bar;
}

enum Column : uint8_t { kName, kRole, kBar, kRanges, kKeys, kMemory, kClients, kRate, kLinks, kColumns };
using Row = std::array<std::string, kColumns>;

std::string NameAndZone(const NodeStatus& node) {
  if (node.zone.empty()) return node.name;
  return fmt::format("{}{}in zone {}", node.name, node.name.empty() ? "" : " ", node.zone);
}

Row RowOf(const NodeStatus& node, const NodeStatuses& nodes) {
  if (!node.up()) return {SafeText(node.address.Text()), SafeText(NameAndZone(node)), SlotBar({})};
  return {SafeText(node.address.Text()),
          SafeText(RoleText(node, nodes)),
          SlotBar(node.slots),
          node.primary ? RangesText(node.slots) : "",
          NumberText(node.keys),
          ShortSizeText(node.memory),
          NumberText(node.clients),
          NumberText(node.ops_per_second),
          fmt::format("{} out, {} in", node.links_out, node.links_in)};
}

std::string Table(const NodeStatuses& nodes, bool unsharded) {
  constexpr Style kBarStyles[] = {Style::kCyan, Style::kMagenta, Style::kYellow, Style::kBlue, Style::kGreen};
  std::vector<Row> rows = {{"node", "role", "slots", "", "keys", "memory", "clients", "ops/s", "links"}};
  for (const NodeStatus& node : nodes) rows.push_back(RowOf(node, nodes));
  std::array<size_t, kColumns> widths{};
  for (const Row& row : rows) {
    for (size_t column = 0; column < kColumns; ++column) widths[column] = std::max(widths[column], row[column].size());
  }
  widths[kBar] = kSlotBarCells;  // characters, not bytes
  std::string table;
  for (size_t i = 0; i < rows.size(); ++i) {
    for (size_t column = 0; column < kColumns; ++column) {
      if (unsharded && (column == kBar || column == kRanges)) continue;
      const std::string& text = rows[i][column];
      const std::string padding(widths[column] - std::min(widths[column], text.size()), ' ');
      std::string cell = column >= kKeys && column <= kRate ? padding + text : text + padding;
      if (i == 0) {
        cell = Paint(column == kLinks ? text : cell, Style::kDim);
      } else if (column == kName || column == kBar) {
        cell = Paint(cell, column == kName ? Style::kBold : kBarStyles[(i - 1) % std::size(kBarStyles)]);
      }
      table += "  " + cell;
    }
    table += i == 0 ? "\n" : "  " + HealthMark(HealthOf(nodes[i - 1], nodes)) + "\n";
  }
  return table;
}

std::string Headline(const Totals& totals, size_t nodes) {
  const std::string verdict = totals.well && !totals.clients_affected
                                  ? Paint("the cluster is healthy", Style::kGreen)
                                  : Paint("the cluster is not healthy", Style::kRed);
  std::string text = fmt::format("{} of {} nodes up", totals.up, nodes);
  if (!totals.unsharded) {
    text += fmt::format(", {} of {} slots served", NumberText(totals.served.count()), NumberText(kSlots));
  }
  text += fmt::format(", {} keys, epoch {}", NumberText(totals.keys), totals.epoch);
  if (!totals.quorum_states.empty()) {
    text += fmt::format(", write-commit {} {}",
                        totals.unattended  ? "in-sync"
                        : totals.in_memory ? "quorum-memory"
                                           : "quorum",
                        fmt::join(totals.quorum_states, "/"));
  }
  return "  " + Paint(verdict, Style::kBold) + ": " + SafeText(text) + "\n" + StandbyLine(totals.standby) + "\n";
}

// Asks a running node about those that are not, and fills in their names and zones. Empty if it cannot tell, as with
// Redis or a user who may not run CLUSTER DOCTOR.
std::vector<FindingGroup> ExplainOutage(const Access& access, NodeStatuses* nodes) {
  const auto running = std::ranges::find_if(*nodes, &NodeStatus::up);
  if (running == nodes->end() || std::ranges::all_of(*nodes, &NodeStatus::up)) return {};
  absl::StatusOr<Cluster> cluster = Cluster::Open(running->address, access);
  if (!cluster.ok()) return {};
  std::vector<FindingGroup> causes = ReadFindings(*cluster).value_or(std::vector<FindingGroup>());
  std::erase_if(causes, [](const FindingGroup& group) { return !group.is_cause(); });
  for (const FindingGroup& cause : causes) {
    for (const FindingGroup::LostNode& lost : cause.nodes) {
      const Node* const known = cluster->map().Find(lost.id);
      for (NodeStatus& node : *nodes) {
        if (known == nullptr || node.up() || node.address != known->address) continue;
        node.name = lost.name;
        node.zone = lost.zone;
      }
    }
  }
  return causes;
}

std::string CausesText(const std::vector<FindingGroup>& causes) {
  std::string text;
  for (const FindingGroup& cause : causes) {
    text += "\n  " + FindingLine(cause.summary);
    for (const Finding& finding : cause.consequences) text += "    " + FindingLine(finding);
  }
  return causes.empty() ? "" : text + "\n  skein-admin doctor shows the fixes.\n";
}

Json NodeJson(const NodeStatus& node, const NodeStatuses& nodes) {
  constexpr const char* kStates[] = {"down", "unreachable", "loading", "up"};
  Json json = Json::Object();
  json.Set("address", node.address.Text()).Set("state", kStates[static_cast<size_t>(node.state)]);
  json.Set("health", HealthOf(node, nodes).text);
  if (!node.error.ok()) json.Set("error", Message(node.error));
  if (!node.name.empty()) json.Set("name", node.name);
  if (!node.zone.empty()) json.Set("zone", node.zone);
  if (!node.up()) return json;
  Json slots = Json::Array();
  for (const auto& [first, last] : RangesOf(node.slots)) slots.Add(Json::Array().Add(first).Add(last));
  json.Set("id", node.id).Set("role", RoleName(node)).Set("slots", slots);
  if (!node.primary) json.Set("primary_id", node.primary_id).Set("following", node.following);
  if (const NodeStatus* primary = PrimaryOf(node, nodes)) json.Set("bytes_behind", BytesBehind(node, *primary));
  json.Set("keys", node.keys).Set("memory", node.memory).Set("clients", node.clients);
  return json.Set("ops_per_second", node.ops_per_second);
}

Json StatusJson(const NodeStatuses& nodes, const Totals& totals) {
  Json list = Json::Array();
  for (const NodeStatus& node : nodes) list.Add(NodeJson(node, nodes));
  Json json = Json::Object();
  json.Set("ok", totals.well).Set("nodes_up", totals.up).Set("slots_served", totals.served.count());
  if (const NodeStatus* const node = totals.standby) {
    json.Set("standby", Json::Object()
                            .Set("role", node->standby_role)
                            .Set("following", node->standby_following)
                            .Set("lag_ms", node->standby_lag_ms));
  }
  return json.Set("keys", totals.keys).Set("epoch", totals.epoch).Set("nodes", list);
}

// The page of --watch.
std::string WithTime(const std::string& text) {
  const std::time_t now = std::time(nullptr);
  std::tm local{};
  char time[16] = {};
  std::strftime(time, sizeof(time), "%H:%M:%S", localtime_r(&now, &local));
  if (!OutputIsTerminal()) return fmt::format("{}\n{}\n", time, text);
  return fmt::format("\x1b[H\x1b[2J{}\n  {}, every second; press Ctrl-C to exit\n", text, time);
}

NodeStatuses ReadMembers(const Cluster& cluster) {
  std::vector<Address> addresses;
  addresses.reserve(cluster.map().nodes.size());
  for (const Node& node : cluster.map().nodes) addresses.push_back(node.address);
  NodeStatuses nodes = ReadNodeStatuses(addresses, cluster.access());
  // A node that has lost its directory stays a member for a while, at the same address as its replacement.
  for (size_t i = 0; i < nodes.size(); ++i) {
    const Node& member = cluster.map().nodes[i];
    if (!nodes[i].up() || !cluster.map().clustered || nodes[i].id == member.id) continue;
    NodeStatus former;
    former.address = member.address;
    former.error = ReplacedMember(member, nodes[i].id);
    nodes[i] = std::move(former);
  }
  return nodes;
}

// From the first seed that answers.
absl::StatusOr<Cluster> Discover(const std::vector<Address>& seeds, const Access& access) {
  absl::Status first_error;
  for (const Address& seed : seeds) {
    absl::StatusOr<Cluster> cluster = Cluster::Open(seed, access);
    if (cluster.ok()) return cluster;
    first_error.Update(cluster.status());
  }
  return first_error;
}

absl::Status RunStatus(const Arguments& arguments, Output& output) {
  std::vector<Address> addresses;
  for (const std::string& operand : arguments.operands()) {
    ASSIGN_OR_RETURN(const std::vector<Address> listed, Address::ParseList(operand));
    addresses.insert(addresses.end(), listed.begin(), listed.end());
  }
  ASSIGN_OR_RETURN(Access access, ReadAccess(arguments));
  access.connect_timeout = access.timeout = kStatusTimeout;
  const bool watch = arguments.Has("--watch");
  if (watch) DeferInterrupts();
  std::optional<Cluster> cluster;
  if (!arguments.Has("--no-discovery")) {
    ASSIGN_OR_RETURN(cluster, Discover(addresses, access));
    cluster->set_seeds(addresses);
    access = cluster->access();
  }
  while (true) {
    NodeStatuses nodes = GroupedByShard(cluster ? ReadMembers(*cluster) : ReadNodeStatuses(addresses, access));
    std::vector<FindingGroup> causes = ExplainOutage(access, &nodes);
    UseOwnOptions(arguments, &causes);
    const Totals totals = TotalsOf(nodes);
    const std::string text = Headline(totals, nodes.size()) + Table(nodes, totals.unsharded) + CausesText(causes);
    output.Write(watch ? WithTime(text) : text);
    output.Result(StatusJson(nodes, totals).Set("groups", GroupsJson(causes)));
    if (!watch) return totals.well ? absl::OkStatus() : AlreadyReported();
    if (std::ferror(stdout) != 0 || !Sleep(std::chrono::seconds(1)).ok()) return absl::OkStatus();
    if (cluster) cluster->Refresh().IgnoreError();  // the last known nodes are then shown as down
  }
}

}  // namespace

Command StatusCommand() {
  return {.name = "status",
          .operands = "HOST:PORT...",
          .min_operands = 1,
          .max_operands = Command::kAnyNumber,
          .summary = "show the nodes with their roles, slots, keys and memory",
          .about =
              "Shows every node that the first reachable HOST:PORT knows. Exits with 1 unless all nodes are up and\n"
              "report cluster_state:ok, and all replicas are connected to their primaries.\n",
          .options = {{"--watch", "", "refresh every second, until Ctrl-C"},
                      {"--no-discovery", "", "show exactly the given nodes"}},
          .examples = {"skein-admin status 127.0.0.1:7000 --watch"},
          .run = RunStatus};
}

}  // namespace skein::admin

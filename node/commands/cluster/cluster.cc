// CLUSTER and its subcommands, ASKING, READONLY, READWRITE. What only reads is answered from the loop's snapshot of the
// topology; what changes the cluster is in cluster_change.cc.
// Source: the Redis 7.2 documentation of CLUSTER; error texts compared with redis-server 7.0.15.
#include "node/commands/cluster/cluster.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/commands/cluster/cluster_change.h"
#include "node/commands/cluster/cluster_migration.h"
#include "node/commands/cluster/cluster_view.h"
#include "node/commands/families.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/config.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

// Runs a subcommand, or refuses it as Redis does where there is no cluster.
template <void (*kRun)(Call&)>
void InCluster(Call& call) {
  if (!call.config->cluster_enabled) return call.reply->Error("ERR This instance has cluster support disabled");
  kRun(call);
}

EndpointView ViewOf(Call& call) {
  EndpointView view;
  view.preferred = call.config->cluster_preferred_endpoint_type;
  view.tls = call.caller.tls;
  view.ipv6 = call.caller.ipv6;
  return view;
}

// ---- Reads of the topology -----------------------------------------------------------------------------------------

void MyId(Call& call) { call.reply->Bulk(call.loop->topology()->me().id()); }
void MyShardId(Call& call) { call.reply->Bulk(call.loop->topology()->me().shard_id()); }
void KeySlotOf(Call& call) { call.reply->Integer(storage::KeySlot(call.argv[2])); }
void Nodes(Call& call) { call.reply->Verbatim("txt", NodesText(*call.loop->topology(), ViewOf(call))); }

// What these say is asked for while a node starts, too; then it may not know yet.
template <void (*kReply)(const bus::Topology&, const EndpointView&, ReplyWriter*)>
void Early(Call& call) {
  const bus::Topology* const topology = call.loop->topology();
  if (topology == nullptr) return call.reply->Error("LOADING Redis is loading the dataset in memory");
  kReply(*topology, ViewOf(call), call.reply);
}

void Replicas(Call& call) {
  const bus::Topology& topology = *call.loop->topology();
  const auto count = static_cast<bus::NodeIndex>(topology.nodes.size());
  for (bus::NodeIndex i = 0; i < count; ++i) {
    if (topology.nodes[i].id() != call.argv[2]) continue;
    if (!topology.nodes[i].primary) return call.reply->Error("ERR The specified node is not a master");
    std::vector<std::string> lines;
    for (bus::NodeIndex r = 0; r < count; ++r) {
      if (topology.nodes[r].primary || topology.nodes[r].primary_index != i) continue;
      lines.push_back(NodeLine(topology, r, ViewOf(call), /*with_slots=*/false));
      lines.back().pop_back();  // the line break
    }
    call.reply->Array(lines.size());
    for (const std::string& line : lines) call.reply->Bulk(line);
    return;
  }
  call.reply->Error(fmt::format("ERR Unknown node {}", call.argv[2]));
}

// ---- Keys ----------------------------------------------------------------------------------------------------------

std::optional<uint16_t> RouteBySlot(Args argv) { return argv.size() > 2 ? ParseSlot(argv[2]) : std::nullopt; }

// Clients choose the node by the hash tag in the cursor.
constexpr KeySpec kScanCursor[] = {{.flags = KeySpec::kNotKey}};

// What it does is in node/migration/. It works without a cluster too.
void Migrate(Call& call) { call.loop->Migrate(call); }

constexpr uint32_t kMoved = KeySpec::kRw | KeySpec::kAccess | KeySpec::kDelete;
constexpr KeySpec kMigrateKeys[] = {
    {.flags = kMoved, .index = 3},
    {.flags = kMoved | KeySpec::kIncomplete, .keyword = "KEYS", .index = -2, .last_key = -1},
};

// ---- The connection's attitude -------------------------------------------------------------------------------------

void Asking(Call& call) {
  call.session->state().asking = true;
  call.reply->Ok();
}

// A standalone replica also redirects clients that have sent CLIENT CAPA redirect.
template <void (*run)(Call&)>
void WithRedirections(Call& call) {
  call.caller.redirect ? run(call) : InCluster<run>(call);
}

void Readonly(Call& call) {
  call.session->state().readonly = true;
  call.reply->Ok();
}

void Readwrite(Call& call) {
  call.session->state().readonly = false;
  call.reply->Ok();
}

void Help(Call& call) {
  static constexpr std::string_view kLines[] = {
      "ADDSLOTS <slot> [<slot> ...]",
      "    Assign slots to current node.",
      "ADDSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
      "    Assign slots which are between <start-slot> and <end-slot> to current node.",
      "BUMPEPOCH",
      "    Advance the cluster config epoch.",
      "CANCELSLOTMIGRATIONS",
      "    Cancel the migrations of which this node is the source.",
      "COUNT-FAILURE-REPORTS <node-id>",
      "    Return number of failure reports for <node-id>.",
      "COUNTKEYSINSLOT <slot>",
      "    Return the number of keys in <slot>.",
      "DELSLOTS <slot> [<slot> ...]",
      "    Delete slots information from current node.",
      "DELSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
      "    Delete slots information which are between <start-slot> and <end-slot> from current node.",
      "DOCTOR",
      "    List problems and risks, the commands that fix them, and what those may lose.",
      "DRAIN [SLOTS|NODE|CANCEL|STATUS]",
      "    Move this primary's slots to the others (default), or let others take over this node's role.",
      "EVENTS [COUNT <count>] [KIND <kind>]",
      "    Return what happened to the cluster lately, newest first.",
      "EVENTS RESET",
      "    Forget these events.",
      "FAILOVER [FORCE|TAKEOVER]",
      "    Promote current replica node to being a master.",
      "FLUSHSLOT <slot> [ASYNC|SYNC]",
      "    Delete the keys of <slot> in all databases.",
      "FLUSHSLOTS",
      "    Delete current node own slots information.",
      "FORGET <node-id>",
      "    Remove a node from the cluster.",
      "GETKEYSINSLOT <slot> <count>",
      "    Return key names stored by current node in a slot.",
      "GETSLOTMIGRATIONS",
      "    Return the running and the latest migrations of this node.",
      "INFO",
      "    Return information about the cluster.",
      "KEYSLOT <key>",
      "    Return the hash slot for <key>.",
      "LINKS",
      "    Return information about all network links between this node and its peers.",
      "MEET <ip> <port> [<bus-port>]",
      "    Connect nodes into a working cluster.",
      "MIGRATESLOTS SLOTSRANGE <start slot> <end slot> [...] NODE <node-id> [SLOTSRANGE ...]",
      "    Move slots with their keys to other primaries, atomically.",
      "MIGRATION (IMPORT <start slot> <end slot> [...]|STATUS (ID <id>|ALL)|CANCEL (ID <id>|ALL))",
      "    Move slots with their keys to this node; show or cancel migrations.",
      "MYID",
      "    Return the node id.",
      "MYSHARDID",
      "    Return the node's shard id.",
      "NODES",
      "    Return cluster configuration seen by node. Output format:",
      "    <id> <ip:port@bus-port[,hostname]> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...",
      "REPLACE-LOST-SHARDS",
      "    Let spare nodes take over the slots of shards whose nodes have all been replaced. Their keys are lost.",
      "REPLICATE (<node-id>|NO ONE)",
      "    Configure current node as replica to <node-id>, or turn a replica into an empty primary.",
      "REPLICAS <node-id>",
      "    Return <node-id> replicas.",
      "RESET [HARD|SOFT]",
      "    Reset current node (default: soft).",
      "SAVECONFIG",
      "    Force saving cluster configuration on disk.",
      "SET-CONFIG-EPOCH <epoch>",
      "    Set config epoch of current node.",
      "SETSLOT <slot> (IMPORTING <node-id>|MIGRATING <node-id>|STABLE|NODE <node-id>) [TIMEOUT <ms>]",
      "    Set slot state.",
      "SHARDS",
      "    Return information about slot range mappings and the nodes associated with them.",
      "SLOT-STATS (SLOTSRANGE <start slot> <end slot>|ORDERBY <metric> [LIMIT <limit>] [ASC|DESC])",
      "    Return what the slots of this node hold and cost.",
      "SLOTS",
      "    Return information about slots range mappings. Each range is made of:",
      "    start, end, master and replicas IP addresses, ports and ids",
  };
  ReplyHelp(call, "CLUSTER", kLines);
}

constexpr uint32_t kRead = kFlagStale;
constexpr uint32_t kChange = kFlagAdmin | kFlagStale | kFlagNoAsyncLoading;

constexpr uint32_t kAdminRead = kFlagAdmin | kFlagStale;
constexpr uint32_t kEarly = kFlagLoading | kFlagStale;

constexpr CommandSpec kSubcommandRows[] = {
    OnSession("addslots", -3, kChange, 0, InCluster<ClusterAddSlots>),
    OnSession("addslotsrange", -4, kChange, 0, InCluster<ClusterAddSlotsRange>),
    OnSession("bumpepoch", 2, kChange, 0, InCluster<ClusterBumpEpoch>),
    OnSession("cancelslotmigrations", 2, kChange, 0, InCluster<ClusterCancelSlotMigrations>),
    OnSession("count-failure-reports", 3, kAdminRead, 0, InCluster<ClusterCountFailureReports>),
    OnSlot("countkeysinslot", 3, kRead, 0, InCluster<ClusterCountKeysInSlot>, RouteBySlot),
    OnSession("delslots", -3, kChange, 0, InCluster<ClusterDelSlots>),
    OnSession("delslotsrange", -4, kChange, 0, InCluster<ClusterDelSlotsRange>),
    OnSession("doctor", 2, kAdminRead | kFlagNoscript, 0, InCluster<ClusterDoctor>),
    OnSession("drain", -2, kChange, 0, InCluster<ClusterDrain>),
    OnSession("events", -2, kRead, 0, InCluster<ClusterEvents>),
    OnSession("failover", -2, kChange, 0, InCluster<ClusterFailover>),
    OnSlot("flushslot", -3, kFlagWrite | kFlagAdmin | kFlagNoAsyncLoading, kAclKeyspace, InCluster<ClusterFlushSlot>,
           RouteBySlot),
    OnSession("flushslots", 2, kChange | kFlagLocksAll, 0, InCluster<ClusterFlushSlots>),
    OnSession("forget", 3, kChange, 0, InCluster<ClusterForget>),
    OnSlot("getkeysinslot", 4, kRead, 0, InCluster<ClusterGetKeysInSlot>, RouteBySlot),
    OnSession("getslotmigrations", 2, kChange, 0, InCluster<ClusterGetSlotMigrations>),
    OnSession("help", 2, kEarly, 0, InCluster<Help>),
    OnSession("info", 2, kRead, 0, InCluster<ClusterInfo>),
    OnSession("keyslot", 3, kRead, 0, InCluster<KeySlotOf>),
    OnSession("links", 2, kRead, 0, InCluster<ClusterLinks>),
    OnSession("meet", -4, kChange, 0, InCluster<ClusterMeet>),
    OnSession("migrateslots", -4, kChange, 0, InCluster<ClusterMigrateSlots>),
    OnSession("migration", -4, kChange, 0, InCluster<ClusterMigration>),
    OnSession("myid", 2, kRead, 0, InCluster<MyId>),
    OnSession("myshardid", 2, kRead, 0, InCluster<MyShardId>),
    OnSession("nodes", 2, kRead, 0, InCluster<Nodes>),
    OnSession("replace-lost-shards", 2, kChange, 0, InCluster<ClusterReplaceLostShards>),
    OnSession("replicas", 3, kAdminRead, 0, InCluster<Replicas>),
    OnSession("replicate", -3, kChange | kFlagLocksAll, 0, InCluster<ClusterReplicate>),
    OnSession("reset", -2, kAdminRead | kFlagNoscript | kFlagLocksAll, 0, InCluster<ClusterReset>),
    OnSession("saveconfig", 2, kChange, 0, InCluster<ClusterSaveConfig>),
    OnSession("set-config-epoch", 3, kChange, 0, InCluster<ClusterSetConfigEpoch>),
    OnSession("setslot", -4, kChange, 0, InCluster<ClusterSetSlot>),
    OnSession("shards", 2, kEarly, 0, InCluster<Early<ReplyShards>>),
    OnSession("slaves", 3, kAdminRead, 0, InCluster<Replicas>),
    OnSession("slot-stats", -4, kRead | kFlagLocksAll, 0, InCluster<ClusterSlotStats>),
    OnSession("slotflow", -7, kChange | kFlagNoscript | kFlagNoMulti, 0, InCluster<ClusterSlotFlow>),
    OnSession("slots", 2, kEarly, 0, InCluster<Early<ReplySlots>>),
};
constexpr auto kSubcommands = SubcommandsOf("cluster", kSubcommandRows);

constexpr CommandSpec kRows[] = {
    Container("cluster", kSubcommands),
    OnSession("asking", 1, kFlagFast, kAclConnection, InCluster<Asking>),
    OnSession("clusterscan", -2, kFlagReadonly | kFlagLocksAll, kAclKeyspace, InCluster<ClusterScan>, kScanCursor),
    WithSecrets(Secrets::kMigrateAuth, OnSession("migrate", -6, kFlagWrite | kFlagMovableKeys,
                                                 kAclKeyspace | kAclDangerous, Migrate, kMigrateKeys)),
    OnSession("readonly", 1, kFlagFast | kEarly, kAclConnection, WithRedirections<Readonly>),
    OnSession("readwrite", 1, kFlagFast | kEarly, kAclConnection, WithRedirections<Readwrite>),
};

}  // namespace

std::span<const CommandSpec> ClusterCommands() { return kRows; }

}  // namespace skein::node

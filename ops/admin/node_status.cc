#include "ops/admin/node_status.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <utility>

#include "ops/admin/base/connection.h"
#include "ops/admin/base/identities.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/thread.h"

namespace skein::admin {
namespace {

constexpr size_t kMaxStatusThreads = 32;

// The sum of the lines "db0:keys=1,...".
int64_t KeysInInfo(std::string_view info) {
  int64_t keys = 0;
  for (const std::string_view line : Split(info, "\r\n")) {
    const std::vector<std::string_view> words = Split(line, ":=,");
    if (line.starts_with("db") && words.size() > 2 && words[1] == "keys") {
      keys += std::strtoll(std::string(words[2]).c_str(), nullptr, 10);
    }
  }
  return keys;
}

absl::Status CountLinks(Connection& connection, NodeStatus* node) {
  ASSIGN_OR_RETURN(const Reply links, connection.Call({"CLUSTER", "LINKS"}));
  for (const Reply& link : links.elements) {
    if (link.Field("class").text == "publish") continue;  // these come and go with what is published
    ++(link.Field("direction").text == "to" ? node->links_out : node->links_in);
  }
  return absl::OkStatus();
}

absl::Status ReadClusterStatus(Connection& connection, NodeStatus* node) {
  ASSIGN_OR_RETURN(const Reply info, connection.Call({"CLUSTER", "INFO"}));
  ASSIGN_OR_RETURN(const Reply nodes, connection.Call({"CLUSTER", "NODES"}));
  ASSIGN_OR_RETURN(const ClusterMap map, ClusterMap::Parse(nodes.text, node->address));
  const Node* const myself = map.Myself();
  if (myself == nullptr) return absl::InternalError(node->address.Text() + ": CLUSTER NODES does not list the node");
  node->id = myself->id;
  node->primary = myself->is_primary();
  node->witness = myself->witness;
  node->primary_id = myself->primary_id;
  node->slots = myself->slots;
  node->migrating = myself->migrating;
  node->importing = myself->importing;
  node->epoch = InfoNumber(info.text, "cluster_current_epoch");
  node->cluster_state = InfoField(info.text, "cluster_state");
  node->quorum_state = InfoField(info.text, "cluster_quorum_state");
  if (node->quorum_state == "off") node->quorum_state.clear();
  node->in_memory = !node->witness && InfoField(info.text, "cluster_quorum_copy_kind") == "memory";
  const std::string in_sync = InfoField(info.text, "cluster_quorum_in_sync_nodes");
  node->out_of_sync = !in_sync.empty() && in_sync.find(node->id) == std::string::npos;
  node->stopped = InfoField(info.text, "cluster_quorum_stopped");
  return CountLinks(connection, node);
}

absl::Status ReadNodeStatus(Access access, NodeStatus* node) {
  // Checked below, because a node that is loading cannot tell its ID.
  const std::shared_ptr<Identities> identities = std::exchange(access.identities, nullptr);
  ASSIGN_OR_RETURN(const std::unique_ptr<Connection> connection, Connection::Open(node->address, access));
  ASSIGN_OR_RETURN(const Reply reply, connection->Call({"INFO"}));
  const std::string& info = reply.text;
  if (InfoField(info, "loading") == "1") {
    node->state = NodeStatus::State::kLoading;
    if (InfoNumber(info, "loading_total_bytes") != 0) node->loaded_percent = InfoField(info, "loading_loaded_perc");
    return absl::OkStatus();
  }
  node->unsharded = InfoField(info, "cluster_sharding") == "no";
  if (InfoField(info, "cluster_enabled") == "1" || node->unsharded) {
    RETURN_IF_ERROR(ReadClusterStatus(*connection, node));
  } else {
    node->primary = InfoField(info, "role") == "master";
    node->slots.set();
    node->cluster_state = "ok";
  }
  if (identities != nullptr && identities->clustered()) RETURN_IF_ERROR(identities->Check(node->address, node->id));
  node->state = NodeStatus::State::kUp;
  node->keys = KeysInInfo(info);  // DBSIZE would wait while the shard cannot commit
  node->memory = InfoNumber(info, "used_memory");
  node->clients = std::max<int64_t>(0, InfoNumber(info, "connected_clients") - 1);
  node->ops_per_second = InfoNumber(info, "instantaneous_ops_per_sec");
  node->offset = InfoNumber(info, node->primary ? "master_repl_offset" : "slave_repl_offset");
  node->following = InfoField(info, "master_link_status") == "up";
  return absl::OkStatus();
}

}  // namespace

std::vector<NodeStatus> ReadNodeStatuses(const std::vector<Address>& addresses, const Access& access) {
  std::vector<NodeStatus> nodes(addresses.size());
  std::atomic<size_t> next{0};
  const auto read = [&] {
    for (size_t i = next++; i < nodes.size(); i = next++) {
      NodeStatus node;
      node.address = nodes[i].address = addresses[i];
      nodes[i].error = ReadNodeStatus(access, &node);
      if (nodes[i].error.ok()) nodes[i] = std::move(node);
      if (IsConnectionRefused(nodes[i].error)) nodes[i].state = NodeStatus::State::kDown;
    }
  };
  // With fewer threads, the result only takes longer.
  storage::ShareWork("status", std::min(nodes.size(), kMaxStatusThreads), read).IgnoreError();
  return nodes;
}

}  // namespace skein::admin

#include "ops/admin/base/cluster.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "fmt/format.h"
#include "ops/admin/base/identities.h"
#include "ops/admin/base/server_names.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

constexpr char kOtherCluster[] = "no given address leads to the cluster ";
constexpr char kIsProxyPort[] = " is a proxy-port, which hides the cluster: give a node's ordinary port";

// For nodes without a cluster ID: whether the node that reports `now` is still in the cluster of `before`.
bool ContinuesCluster(const ClusterMap& before, const ClusterMap& now) {
  if (before.nodes.size() <= 1) return true;
  if (now.nodes.size() == 1) return now.Assigned().any();
  return std::ranges::any_of(now.nodes,
                             [&](const Node& node) { return !node.myself && before.Find(node.id) != nullptr; });
}

}  // namespace

bool IsProxyPort(const absl::Status& status) { return Message(status).ends_with(kIsProxyPort); }

bool IsOtherCluster(const absl::Status& status) {
  return absl::IsNotFound(status) && Message(status).starts_with(kOtherCluster);
}

absl::StatusOr<Cluster> Cluster::Open(const Address& entry, const Access& access) {
  Cluster cluster(access, entry, {});
  RETURN_IF_ERROR(cluster.ReadMap(entry));
  return cluster;
}

absl::StatusOr<Cluster> Cluster::OpenAny(const std::vector<Address>& seeds, const Access& access,
                                         const std::string& cluster_id) {
  std::optional<Cluster> chosen;
  absl::Status failure;
  for (const Address& seed : seeds) {
    absl::StatusOr<Cluster> found = Open(seed, access);
    if (!found.ok()) {
      // A temporary failure takes precedence, because that seed may yet answer.
      if (!absl::IsUnavailable(failure)) failure = found.status();
    } else if (!cluster_id.empty() && found->id() != cluster_id) {
      if (found->map().clustered && found->id().empty()) failure.Update(NotAMember(seed, ""));
    } else if (!chosen || (chosen->map().Assigned().none() && found->map().Assigned().any())) {
      chosen.emplace(*std::move(found));
      if (!cluster_id.empty()) break;
    } else if (!found->id().empty() && !chosen->id().empty() && found->id() != chosen->id()) {
      return absl::FailedPreconditionError(fmt::format("{} and {} belong to different clusters; check the addresses",
                                                       chosen->entry().Text(), seed.Text()));
    }
  }
  if (!chosen || chosen->map().Assigned().none()) RETURN_IF_ERROR(failure);
  if (!chosen) return absl::NotFoundError(kOtherCluster + cluster_id);
  chosen->set_seeds(seeds);
  return *std::move(chosen);
}

absl::StatusOr<Cluster> Cluster::Open(std::string_view entry, const Arguments& arguments, Side side) {
  ASSIGN_OR_RETURN(const std::vector<Address> seeds, Address::ParseList(entry));
  ASSIGN_OR_RETURN(const Access access, ReadAccess(arguments, side));
  return OpenAny(seeds, access);
}

std::string Cluster::id() const { return access_.identities != nullptr ? access_.identities->cluster_id() : ""; }

absl::StatusOr<std::string> Cluster::ReadClusterInfo(const Address& address) {
  const bool required = !id().empty();
  if (!required && !reports_id_) return std::string();
  const absl::StatusOr<Reply> info = Call(address, {"CLUSTER", "INFO"});
  if (!info.ok() && (required || !absl::IsAborted(OutlastingFaults(info.status())))) return info.status();
  reports_id_ = info.ok() && info->text.find("cluster_id:") != std::string::npos;
  return info.ok() ? info->text : std::string();
}

absl::Status Cluster::AdoptMap(std::string_view nodes, const Address& asked) {
  ASSIGN_OR_RETURN(ClusterMap map, ClusterMap::Parse(nodes, asked));
  const Node* const myself = map.Myself();
  if (myself == nullptr) return absl::InternalError(asked.Text() + ": CLUSTER NODES does not list the node itself");
  if (access_.identities == nullptr)
    access_.identities = std::make_shared<Identities>(/*clustered=*/true, asked, myself->id);
  // CLUSTER RESET HARD changes the ID behind an open connection.
  RETURN_IF_ERROR(access_.identities->Check(asked, myself->id));
  // The ID is read after the map, so that a reset between the two commands is noticed.
  ASSIGN_OR_RETURN(const std::string info, ReadClusterInfo(asked));
  const std::string cluster_id = InfoField(info, "cluster_id");
  absl::Status member = access_.identities->CheckClusterId(asked, cluster_id);
  if ((cluster_id.empty() || id().empty()) && !ContinuesCluster(map_, map)) member = NotAMember(asked, cluster_id);
  if (!member.ok()) {
    connections_.erase(asked);
    return member;
  }
  access_.identities->LearnClusterId(cluster_id);
  entry_is_down_ = InfoField(info, "cluster_state") == "fail";
  // A node that is alone may not know the address at which it is reached.
  if (map.nodes.size() == 1) map.nodes[0].address = asked;
  access_.identities->ExpectCluster(map);
  if (access_.names != nullptr) access_.names->ExpectCluster(map);
  // A forwarded port can have the address that another member announces.
  if (!access_.identities->Check(asked, myself->id).ok()) connections_.erase(asked);
  map_ = std::move(map);
  return absl::OkStatus();
}

absl::Status Cluster::ReadMap(const Address& address) {
  const absl::StatusOr<Reply> nodes = Call(address, {"CLUSTER", "NODES"});
  if (nodes.ok()) {
    RETURN_IF_ERROR(AdoptMap(nodes->text, address));
  } else {
    if (ErrorOf(nodes.status()) == ServerError::kNone) return nodes.status();
    const absl::StatusOr<Reply> info = Call(address, {"INFO", "cluster"});
    if (!info.ok() || InfoField(info->text, "cluster_enabled") != "0") return nodes.status();
    if (InfoField(info->text, "cluster_proxied") == "yes") {
      return absl::FailedPreconditionError(address.Text() + kIsProxyPort);
    }
    if (InfoField(info->text, "cluster_sharding") == "no") return nodes.status();
    if (!id().empty()) return NotAMember(address, "");
    if (access_.identities == nullptr) {
      ASSIGN_OR_RETURN(const Reply server, Call(address, {"INFO", "server"}));
      access_.identities = std::make_shared<Identities>(/*clustered=*/false, address, InfoField(server.text, "run_id"));
    }
    map_ = ClusterMap::Single(address);
  }
  entry_ = address;
  return absl::OkStatus();
}

// A seed may be a name that now leads to a member which the map does not have, so only the cluster ID is checked.
absl::Status Cluster::ReadMapOfSeed(const Address& seed) {
  if (id().empty()) return ReadMap(seed);
  Access unchecked = access_;
  unchecked.identities = nullptr;
  ASSIGN_OR_RETURN(Cluster found, OpenAny({seed}, unchecked, id()));
  map_ = std::move(found.map_);
  entry_ = map_.Myself()->address;
  entry_is_down_ = found.entry_is_down_;
  access_.identities->ExpectCluster(map_);
  return absl::OkStatus();
}

absl::Status Cluster::Refresh() {
  std::vector<Address> members = {entry_}, seeds = seeds_;
  for (const Node& node : map_.nodes) {
    if (!node.failed && node.address != entry_) members.push_back(node.address);
  }
  absl::Status first;
  for (const Address& address : members) {
    absl::Status status = ReadMap(address);
    if (status.ok()) return status;
    if (!IsWrongNode(status)) std::erase(seeds, address);
    first.Update(status);
  }
  for (const Address& seed : seeds) {
    if (ReadMapOfSeed(seed).ok()) return absl::OkStatus();
  }
  return first;
}

void Cluster::SeekHealthyEntry() {
  if (!entry_is_down_) return;
  const Node other = map_.nodes[next_member_++ % map_.nodes.size()];
  if (other.myself || other.failed) return;
  if (InfoField(ReadClusterInfo(other.address).value_or(""), "cluster_state") != "ok") return;
  ReadMap(other.address).IgnoreError();  // the current map stays
}

absl::Status Cluster::Verify(const Address& address) {
  ASSIGN_OR_RETURN(Connection* const connection, Connect(address));
  return access_.identities != nullptr ? access_.identities->Verify(*connection) : absl::OkStatus();
}

absl::StatusOr<Connection*> Cluster::Connect(const Address& address) {
  std::unique_ptr<Connection>& connection = connections_[address];
  if (connection == nullptr || connection->broken()) {
    ASSIGN_OR_RETURN(connection, Connection::Open(address, access_));
  }
  return connection.get();
}

absl::StatusOr<Reply> Cluster::Call(const Address& address, const Words& words) {
  ASSIGN_OR_RETURN(Connection* const connection, Connect(address));
  return connection->Call(words);
}

absl::StatusOr<Reply> Cluster::Try(const Address& address, const Words& words) {
  ASSIGN_OR_RETURN(Connection* const connection, Connect(address));
  return connection->Try(words);
}

}  // namespace skein::admin

#include "ops/admin/standby/site.h"

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/base/identities.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::StatusOr<SiteAddress> SiteAddress::Read(const std::string& operand, const Arguments& arguments, Side side) {
  ASSIGN_OR_RETURN(std::vector<Address> seeds, Address::ParseList(operand));
  ASSIGN_OR_RETURN(Access access, ReadAccess(arguments, side));
  // A node that hangs must not keep the tool from its successor, but a change of shared state can take seven seconds.
  access.connect_timeout = std::chrono::seconds(2);
  access.timeout = std::chrono::seconds(8);
  access.awaits_new_nodes = true;
  return SiteAddress{operand, std::move(seeds), std::move(access)};
}

int64_t SiteSurvey::Least(std::string_view field) const {
  int64_t least = INT64_MAX;
  for (const Answer& answer : answers) least = std::min(least, answer.Number(field));
  return least;
}

int64_t SiteSurvey::SumOfPrimaries(std::string_view field) const {
  int64_t sum = 0;
  for (const Answer& answer : answers) sum += answer.Number("slots") != 0 ? answer.Number(field) : 0;
  return sum;
}

absl::StatusOr<Site> Site::Open(const SiteAddress& address) {
  Access access = address.access;
  absl::StatusOr<Cluster> cluster = Cluster::OpenAny(address.seeds, access);
  const auto is_proxy = [&](const Address& seed) { return IsProxyPort(Cluster::Open(seed, access).status()); };
  if (!cluster.ok() && std::ranges::any_of(address.seeds, is_proxy)) {
    access.tunnels = address.seeds;
    cluster = Cluster::OpenAny(address.seeds, access);
  }
  RETURN_IF_ERROR(cluster.status());
  if (!cluster->map().clustered) return NotClustered(cluster->entry());
  if (cluster->id().empty()) {
    RETURN_IF_ERROR(cluster->Call(cluster->entry(), {"CLUSTER", "INFO"}).status());
    return absl::UnavailableError(address.text + " has no cluster ID: it has not formed yet, or does not run Skein");
  }
  return Site(address, *std::move(cluster));
}

Site Site::Copy() const {
  Site copy(address_, Cluster(cluster_.access(), cluster_.entry(), cluster_.map()));
  copy.cluster_.set_seeds(address_.seeds);
  copy.survey_ = survey_;
  return copy;
}

absl::Status Site::Refresh() {
  absl::Status status = cluster_.Refresh();
  if (status.ok()) {
    cluster_.SeekHealthyEntry();
  } else if (const absl::StatusOr<Site> now = Open(address_); now.ok() && now->cluster_.id() != cluster_.id()) {
    return absl::FailedPreconditionError(
        fmt::format("{} now leads to another cluster, {} instead of {}", name(), now->cluster_.id(), cluster_.id()));
  }
  return status;
}

std::vector<Address> Site::LiveNodes() const {
  std::vector<Address> addresses;
  for (const Node& node : cluster_.map().nodes) {
    if (!node.failed && !node.witness && std::ranges::count(addresses, node.address) == 0)
      addresses.push_back(node.address);
  }
  return addresses;
}

absl::StatusOr<Address> Site::FirstPrimary() const {
  const Node* const owner = cluster_.map().Owner(0);
  if (owner == nullptr || owner->failed) return absl::UnavailableError("slot 0 of " + name() + " has no primary");
  return owner->address;
}

std::vector<absl::StatusOr<Reply>> Site::CallAll(const std::vector<Address>& nodes, const Words& words) {
  std::vector<absl::StatusOr<Connection*>> connections;
  for (const Address& address : nodes) {
    const absl::StatusOr<Connection*>& connection = connections.emplace_back(cluster_.Connect(address));
    if (!connection.ok()) continue;
    (*connection)->Queue(words);
    (*connection)->Flush().IgnoreError();  // Receive returns the error again.
  }
  std::vector<absl::StatusOr<Reply>> replies;
  for (const absl::StatusOr<Connection*>& connection : connections) {
    absl::StatusOr<Reply> reply = connection.ok() ? (*connection)->Receive() : connection.status();
    if (reply.ok() && reply->is_error()) reply = (*connection)->Check(*reply);
    replies.push_back(std::move(reply));
  }
  return replies;
}

absl::Status Site::Survey() {
  SiteSurvey survey;
  const auto lacks = [&](const std::string& why) { survey.completeness.Update(absl::UnavailableError(why)); };
  const std::vector<Address> nodes = LiveNodes();
  const std::vector<absl::StatusOr<Reply>> replies = CallAll(nodes, {"STANDBY", "STATUS"});
  for (size_t i = 0; i < nodes.size(); ++i) {
    const absl::Status status = OutlastingFaults(replies[i].status());
    if (ErrorOf(status) == ServerError::kUnsupported)
      return absl::FailedPreconditionError(nodes[i].Text() + " does not support standby clusters");
    if (!status.ok() && !absl::IsUnavailable(status)) return absl::FailedPreconditionError(Message(status));
    if (!status.ok() || InfoField(replies[i]->text, "cluster_id") != cluster_.id()) {
      lacks(status.ok() ? nodes[i].Text() + " has left the cluster" : Message(status));
      continue;
    }
    survey.answers.push_back({nodes[i], replies[i]->text});
    if (survey.answers.back().Number("members") != std::ssize(cluster_.map().nodes))
      lacks("the nodes of " + name() + " disagree about its members");
  }
  for (const Node& node : cluster_.map().nodes) {
    if (node.failed && !node.witness)
      lacks(node.address.Text() + " is down: start it, or remove it with CLUSTER FORGET");
  }
  if (survey.SumOfPrimaries("slots") != kSlots) lacks("not every slot of " + name() + " has exactly one primary");
  if (survey.answers.empty()) return survey.completeness;
  std::ranges::stable_sort(survey.answers, std::greater(), [](const auto& answer) { return answer.Number("serial"); });
  const SiteSurvey::Answer& newest = survey.answers.front();
  survey.role = {cluster_.id(),
                 newest.Number("serial"),
                 InfoField(newest.text, "role"),
                 newest.Number("generation"),
                 InfoField(newest.text, "peer"),
                 newest.Number("cancelled")};
  survey_ = std::move(survey);
  return absl::OkStatus();
}

absl::StatusOr<SiteSurvey::Answer> Site::AskFirstPrimary() {
  ASSIGN_OR_RETURN(const Address address, FirstPrimary());
  ASSIGN_OR_RETURN(const Reply status, cluster_.Call(address, {"STANDBY", "STATUS"}));
  const std::string cluster_id = InfoField(status.text, "cluster_id");
  if (cluster_id != role().cluster) return NotAMember(address, cluster_id);
  if (InfoNumber(status.text, "slots") == 0) return absl::UnavailableError(address.Text() + " is no longer a primary");
  return SiteSurvey::Answer{address, status.text};
}

absl::Status Site::SetRole(const ClusterRole& role, std::string_view note) {
  const std::string serial = std::to_string(role.serial), generation = std::to_string(role.generation),
                    cancelled = std::to_string(role.cancelled);
  const Words command = {"STANDBY", "SETROLE", serial, role.name, generation, role.peer, cancelled, note};
  RETURN_IF_ERROR(cluster_.Call(survey_.answers.front().address, command).status());
  survey_.role = role;
  return absl::OkStatus();
}

absl::StatusOr<std::string> Site::ReadNote() {
  ASSIGN_OR_RETURN(Reply note, cluster_.Call(survey_.answers.front().address, {"STANDBY", "NOTE"}));
  return std::move(note.text);
}

absl::Status Site::ConfirmRole() {
  const int64_t serial = role().serial;
  RETURN_IF_ERROR(Survey());
  for (const SiteSurvey::Answer& answer : survey_.answers) {
    if (answer.Number("serial") != serial || answer.Number("in_effect") == 0)
      return absl::UnavailableError(answer.address.Text() + " has not confirmed the role of its cluster");
  }
  return survey_.completeness;
}

absl::Status CheckCanFollow(const Site& source, const Site& standby, Direction direction) {
  const SiteSurvey &from = source.survey(), &to = standby.survey();
  const auto refuse = [&](const std::string& why) {
    return absl::FailedPreconditionError(fmt::format("{} cannot follow {}: {}", standby.name(), source.name(), why));
  };
  const auto is_lower = [&](const char* field) { return to.Least(field) < from.Least(field); };
  if (source.sharded() != standby.sharded()) return refuse("both must have the same cluster-sharding");
  if (is_lower("record_level")) return refuse("it runs an older release");
  if (direction == Direction::kForward && (is_lower("databases") || is_lower("usable_databases")))
    return refuse("its databases or cluster-databases is lower");
  // The standby keeps its positions in the AOF, and becomes the source in a switchover. It is upgraded first, so the
  // source may still keep its history only for aof-retention-seconds.
  for (const Site* const site : {&source, &standby}) {
    for (const SiteSurvey::Answer& node : site->survey().answers) {
      if (node.Number("keeps_history") != 0 || node.Number("retention_seconds") != 0) continue;
      return refuse(node.address.Text() + " needs appendonly yes, and with release 0.5.0 also aof-retention-seconds");
    }
  }
  const int64_t needed = from.SumOfPrimaries("data_bytes"), room = to.SumOfPrimaries("maxmemory");
  if (to.Least("maxmemory") == 0 || to.SumOfPrimaries("slots") != kSlots || needed <= room) return absl::OkStatus();
  return refuse(fmt::format("the data takes {}, but the maxmemory of its primaries adds up to {}",
                            SizeText(static_cast<uint64_t>(needed)), SizeText(static_cast<uint64_t>(room))));
}

}  // namespace skein::admin

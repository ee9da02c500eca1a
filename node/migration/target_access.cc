#include "node/migration/target_access.h"

#include <future>
#include <memory>
#include <utility>

#include "bus/diagnosis/access_rules.h"
#include "fmt/format.h"
#include "node/migration/step.h"

namespace skein::node {
namespace {

absl::Status ReadStatus(bus::Bus& bus, const std::string& id, proto::NodeStatus* status) {
  auto result = std::make_shared<std::promise<bus::OperatorReply>>();
  std::future<bus::OperatorReply> future = result->get_future();
  bus.Submit(bus::InquireCommand{id}, [result](bus::OperatorReply reply) { result->set_value(std::move(reply)); });
  const bus::OperatorReply reply = future.get();
  if (reply.kind == bus::OperatorReply::Kind::kStatus && status->ParseFromString(reply.text)) return absl::OkStatus();
  return absl::UnavailableError(fmt::format("node {} has not reported its access rules", id));
}

}  // namespace

absl::Status CheckTargetAccess(MigrationWorker& worker, const std::string& target_id) {
  const bus::TopologyPtr topology = worker.board().topology();
  const bus::TopologyNode* const target = FindMember(*topology, target_id);
  if (target == nullptr) return absl::NotFoundError("the target is no longer a member");
  proto::NodeStatus theirs, ours;
  SKEIN_STEP(ReadStatus(*worker.node().bus(), target_id, &theirs));
  SKEIN_STEP(ReadStatus(*worker.node().bus(), topology->me().id(), &ours));
  const std::string why = bus::WhyWeaker(theirs, ours);
  if (why.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("the access rules of {}:{} are weaker than this node's: {}. Give it the same users and passwords",
                  target->ip(), target->client_port(/*tls=*/false), why));
}

}  // namespace skein::node

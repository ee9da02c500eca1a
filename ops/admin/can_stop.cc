// skein-admin can-stop: the verdict of CLUSTER CAN-STOP, with an exit code.
#include <string>
#include <string_view>
#include <vector>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"

namespace skein::admin {
namespace {

// Both print a part of the verdict, and return it as JSON.
Json ShowStoppedNodes(std::string_view label, const Reply& nodes, Output& output) {
  Json list = Json::Array();
  std::vector<std::string> addresses;
  for (const Reply& node : nodes.elements) {
    addresses.push_back(node.text);
    list.Add(node.text);
  }
  if (!addresses.empty()) output.Say(fmt::format("{} {}.", label, fmt::join(addresses, ", ")));
  return list;
}

Json ShowRemarks(std::string_view label, const Reply& remarks, Output& output) {
  Json list = Json::Array();
  for (const Reply& remark : remarks.elements) {
    const std::string &code = remark.Field("code").text, &text = remark.Field("text").text;
    output.Say(fmt::format("  {} ({}): {}.", label, code, text));
    list.Add(Json::Object().Set("code", code).Set("text", text));
  }
  return list;
}

absl::Status RunCanStop(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(arguments.operands()[0], arguments));
  if (!cluster.map().clustered) return NotClustered(cluster.entry());
  Words words = {"CLUSTER", "CAN-STOP"};
  words.insert(words.end(), arguments.operands().begin() + 1, arguments.operands().end());
  ASSIGN_OR_RETURN(const Reply reply, cluster.Try(cluster.entry(), words));
  if (reply.is_error()) {
    const std::string asked = cluster.entry().Text();
    if (ErrorOf(reply) == ServerError::kUnsupported) {
      return absl::FailedPreconditionError(asked + " has no CLUSTER CAN-STOP: ask a Skein node");
    }
    const std::string message = asked + ": " + reply.text;
    return ErrorOf(reply) == ServerError::kRejected ? absl::InvalidArgumentError(message)
                                                    : absl::UnavailableError(message);
  }
  const bool ok = reply.Field("can-stop").integer == 1;
  const char* const verdict =
      ok ? "Yes: the cluster would keep serving without" : "No: the cluster would not keep serving without";
  Json result = Json::Object().Set("ok", ok);
  result.Set("nodes", ShowStoppedNodes(verdict, reply.Field("nodes"), output));
  result.Set("down", ShowStoppedNodes("  Already down:", reply.Field("down"), output));
  result.Set("reasons", ShowRemarks("reason", reply.Field("reasons"), output));
  result.Set("warnings", ShowRemarks("warning", reply.Field("warnings"), output));
  output.Result(result);
  return ok ? absl::OkStatus() : AlreadyReported();
}

}  // namespace

Command CanStopCommand() {
  return {.name = "can-stop",
          .operands = "HOST:PORT NODE|HOST|ZONE...",
          .min_operands = 2,
          .max_operands = Command::kAnyNumber,
          .summary = "say whether the cluster would keep serving without some nodes",
          .about =
              "Asks the node at HOST:PORT whether every slot would accept reads and writes, after any automatic\n"
              "failover, if all that is named after it stopped at once. NODE is an address, an ID or a node name.\n"
              "Exits with 0 for yes, 1 for no or without an answer, and 2 for an unknown name. Changes nothing.\n",
          .options = {},
          .examples = {"skein-admin can-stop 127.0.0.1:7000 127.0.0.1:7001"},
          .run = RunCanStop};
}

}  // namespace skein::admin

// skein-admin doctor: the findings of CLUSTER DOCTOR, and open slots, which only the nodes involved know of.
#include <algorithm>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/node_status.h"

namespace skein::admin {
namespace {

// The fields are those of CLUSTER DOCTOR.
struct Finding {
  std::string severity;
  std::string code;
  std::string text;
  std::string fix;
  std::vector<std::string> commands = {};
  std::string may_lose = "Nothing.";
  std::string runbook = "";
};

Finding FindingOf(const Reply& reply) {
  Finding finding{.severity = reply.Field("severity").text,
                  .code = reply.Field("code").text,
                  .text = reply.Field("text").text,
                  .fix = reply.Field("fix").text,
                  .may_lose = reply.Field("may-lose").text,
                  .runbook = reply.Field("runbook").text};
  for (const Reply& command : reply.Field("commands").elements) finding.commands.push_back(command.text);
  return finding;
}

// Without failed primaries, which CLUSTER DOCTOR reports.
std::vector<NodeStatus> AskPrimaries(const Cluster& cluster) {
  std::vector<Address> addresses;
  for (const Node* node : cluster.map().Primaries()) {
    if (node->myself || !node->failed) addresses.push_back(node->address);
  }
  Access access = cluster.access();
  access.connect_timeout = access.timeout = kStatusTimeout;
  return ReadNodeStatuses(addresses, access);
}

// Keeps the most severe findings first.
void AddOpenSlots(const Cluster& cluster, std::vector<Finding>* findings) {
  std::vector<std::string> marks, unknown;
  for (const NodeStatus& node : AskPrimaries(cluster)) {
    const std::string name = node.address.Text();
    if (!node.up()) unknown.push_back(node.error.ok() ? name + " is loading its data" : Message(node.error));
    if (node.migrating.any()) marks.push_back(fmt::format("MIGRATING on {}: {}", name, RangesText(node.migrating)));
    if (node.importing.any()) marks.push_back(fmt::format("IMPORTING on {}: {}", name, RangesText(node.importing)));
  }
  if (!marks.empty()) {
    Finding open{
        .severity = "problem",
        .code = "open-slots",
        .text = fmt::format("A key-by-key slot migration is unfinished ({}). Multi-key commands in these slots can "
                            "fail with TRYAGAIN, and backup, import and rebalance cannot complete.",
                            fmt::join(marks, "; ")),
        .fix = "If a resharding tool is still running, wait for it. Otherwise, finish the migration.",
        .commands = {fmt::format("redis-cli{} --cluster fix {}", cluster.access().tls ? " --tls" : "",
                                 cluster.entry().Text())},
        .runbook = "docs/moving-data.md#key-by-key"};
    const auto after_problems =
        std::ranges::find_if(*findings, [](const Finding& f) { return f.severity != "problem"; });
    findings->insert(after_problems, std::move(open));
  }
  if (!unknown.empty()) {
    findings->push_back(
        {.severity = "note",
         .code = "open-slots-unknown",
         .text = fmt::format("Not every primary could be checked for unfinished slot migrations ({}).",
                             fmt::join(unknown, "; ")),
         .fix = "Run doctor again when every primary is reachable from this host with the same credentials."});
  }
}

void PrintFinding(const Finding& finding, Output& output) {
  const std::string& severity = finding.severity;
  const Style style = severity == "problem" ? Style::kRed : severity == "risk" ? Style::kYellow : Style::kBold;
  output.Write(Paint(SafeText(severity), style));
  output.Say(fmt::format(" ({}): {}", finding.code, finding.text));
  output.Say("  Fix: " + finding.fix);
  for (const std::string& command : finding.commands) output.Say("    " + command);
  output.Say("  May lose: " + finding.may_lose);
  if (!finding.runbook.empty()) output.Say("  See: " + finding.runbook);
  output.Say("");
}

Json FindingJson(const Finding& finding) {
  Json json = Json::Object(), commands = Json::Array();
  json.Set("severity", finding.severity).Set("code", finding.code).Set("text", finding.text);
  json.Set("fix", finding.fix).Set("runbook", finding.runbook);
  for (const std::string& command : finding.commands) commands.Add(command);
  return json.Set("commands", commands).Set("may_lose", finding.may_lose);
}

absl::Status RunDoctor(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(arguments.operands()[0], arguments));
  if (!cluster.map().clustered) return NotClustered(cluster.entry());
  ASSIGN_OR_RETURN(const Reply reply, cluster.Call(cluster.entry(), {"CLUSTER", "DOCTOR"}));
  std::vector<Finding> findings;
  std::ranges::transform(reply.elements, std::back_inserter(findings), FindingOf);
  AddOpenSlots(cluster, &findings);
  size_t problems = 0, risks = 0;
  Json list = Json::Array();
  for (const Finding& finding : findings) {
    problems += finding.severity == "problem" ? 1 : 0;
    risks += finding.severity == "risk" ? 1 : 0;
    PrintFinding(finding, output);
    list.Add(FindingJson(finding));
  }
  output.Say(fmt::format("{}, {} and {}, as seen by {}.", Count(problems, "problem"), Count(risks, "risk"),
                         Count(findings.size() - problems - risks, "note"), cluster.entry().Text()));
  const bool ok = problems == 0 && (risks == 0 || !arguments.Has("--strict"));
  output.Result(Json::Object().Set("ok", ok).Set("findings", list));
  return ok ? absl::OkStatus() : AlreadyReported();
}

}  // namespace

Command DoctorCommand() {
  return {.name = "doctor",
          .operands = "HOST:PORT",
          .min_operands = 1,
          .max_operands = 1,
          .summary = "explain what is wrong with the cluster, and how to fix it",
          .about =
              "Shows the findings of CLUSTER DOCTOR, and slots whose key-by-key migration is unfinished. A problem\n"
              "affects clients now; a risk may affect them after one more failure.\n"
              "Exits with 1 if there is a problem. Changes nothing.\n",
          .options = {{"--strict", "", "also exit with 1 if there is a risk"}},
          .examples = {"skein-admin doctor 127.0.0.1:7000"},
          .run = RunDoctor};
}

}  // namespace skein::admin

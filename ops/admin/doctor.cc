// skein-admin doctor: the findings of CLUSTER DOCTOR, and open slots, which only the nodes involved know of.
#include <algorithm>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/findings.h"
#include "ops/admin/node_status.h"

namespace skein::admin {
namespace {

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
void AddOpenSlots(const Cluster& cluster, std::vector<FindingGroup>* findings) {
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
        std::ranges::find_if(*findings, [](const FindingGroup& f) { return f.summary.severity != "problem"; });
    findings->insert(after_problems, FindingGroup{std::move(open)});
  }
  if (!unknown.empty()) {
    findings->push_back(
        {Finding{.severity = "note",
                 .code = "open-slots-unknown",
                 .text = fmt::format("Not every primary could be checked for unfinished slot migrations ({}).",
                                     fmt::join(unknown, "; ")),
                 .fix = "Run doctor again when every primary is reachable from this host with the same credentials."}});
  }
}

void PrintAdvice(const Finding& finding, const std::string& indent, Output& output) {
  output.Say(fmt::format("{}Fix: {}", indent, finding.fix));
  for (const std::string& command : finding.commands) output.Say(fmt::format("{}  {}", indent, command));
  output.Say(fmt::format("{}May lose: {}", indent, finding.may_lose));
  if (!finding.runbook.empty()) output.Say(fmt::format("{}See: {}", indent, finding.runbook));
}

void PrintGroup(const FindingGroup& group, bool verbose, Output& output) {
  output.Write(FindingLine(group.summary));
  PrintAdvice(group.summary, "  ", output);
  const auto in_full = [&](const Finding& finding) { return verbose || finding.severity == "problem"; };
  if (!group.consequences.empty()) {
    output.Say(std::ranges::all_of(group.consequences, in_full) ? "  Consequences:"
                                                                : "  Consequences (--verbose shows every fix):");
  }
  for (const Finding& finding : group.consequences) {
    output.Write("    " + FindingLine(finding));
    if (in_full(finding)) PrintAdvice(finding, "      ", output);
  }
  output.Say("");
}

// As CLUSTER DOCTOR lists them without GROUPED.
Json UngroupedJson(const std::vector<FindingGroup>& groups) {
  std::vector<Finding> findings;
  for (const FindingGroup& group : groups) {
    if (!group.is_cause()) findings.push_back(group.summary);
    findings.insert(findings.end(), group.consequences.begin(), group.consequences.end());
  }
  std::ranges::stable_sort(findings, {}, [](const Finding& f) {
    return f.severity == "problem" ? 0 : f.severity == "risk" ? 1 : 2;
  });
  Json list = Json::Array();
  for (const Finding& finding : findings) list.Add(FindingJson(finding));
  return list;
}

absl::Status RunDoctor(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(arguments.operands()[0], arguments));
  if (!cluster.map().clustered) return NotClustered(cluster.entry());
  ASSIGN_OR_RETURN(std::vector<FindingGroup> findings, ReadFindings(cluster));
  AddOpenSlots(cluster, &findings);
  UseOwnOptions(arguments, &findings);
  size_t problems = 0, risks = 0;
  for (const FindingGroup& group : findings) {
    problems += group.summary.severity == "problem" ? 1 : 0;
    risks += group.summary.severity == "risk" ? 1 : 0;
    PrintGroup(group, arguments.Has("--verbose"), output);
  }
  output.Say(fmt::format("{}, {} and {}, as seen by {}.", Count(problems, "problem"), Count(risks, "risk"),
                         Count(findings.size() - problems - risks, "note"), cluster.entry().Text()));
  const bool ok = problems == 0 && (risks == 0 || !arguments.Has("--strict"));
  output.Result(
      Json::Object().Set("ok", ok).Set("findings", UngroupedJson(findings)).Set("groups", GroupsJson(findings)));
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
          .options = {{"--strict", "", "also exit with 1 if there is a risk"},
                      {"--verbose", "", "show the fix for every consequence of unreachable nodes"}},
          .examples = {"skein-admin doctor 127.0.0.1:7000"},
          .run = RunDoctor};
}

}  // namespace skein::admin

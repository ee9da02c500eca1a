// skein-admin doctor: the findings of CLUSTER DOCTOR.
#include "fmt/format.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"

namespace skein::admin {
namespace {

void PrintFinding(const Reply& finding, Output& output) {
  const std::string& severity = finding.Field("severity").text;
  const Style style = severity == "problem" ? Style::kRed : severity == "risk" ? Style::kYellow : Style::kBold;
  output.Write(Paint(SafeText(severity), style));
  output.Say(fmt::format(" ({}): {}", finding.Field("code").text, finding.Field("text").text));
  output.Say("  Fix: " + finding.Field("fix").text);
  for (const Reply& command : finding.Field("commands").elements) output.Say("    " + command.text);
  output.Say("  May lose: " + finding.Field("may-lose").text);
  if (const std::string& runbook = finding.Field("runbook").text; !runbook.empty()) output.Say("  See: " + runbook);
  output.Say("");
}

Json FindingJson(const Reply& finding) {
  Json json = Json::Object(), commands = Json::Array();
  for (const char* name : {"severity", "code", "text", "fix", "runbook"}) json.Set(name, finding.Field(name).text);
  for (const Reply& command : finding.Field("commands").elements) commands.Add(command.text);
  return json.Set("commands", commands).Set("may_lose", finding.Field("may-lose").text);
}

absl::Status RunDoctor(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(arguments.operands()[0], arguments));
  if (!cluster.map().clustered) return NotClustered(cluster.entry());
  ASSIGN_OR_RETURN(const Reply findings, cluster.Call(cluster.entry(), {"CLUSTER", "DOCTOR"}));
  size_t problems = 0, risks = 0;
  Json list = Json::Array();
  for (const Reply& finding : findings.elements) {
    problems += finding.Field("severity").text == "problem" ? 1 : 0;
    risks += finding.Field("severity").text == "risk" ? 1 : 0;
    PrintFinding(finding, output);
    list.Add(FindingJson(finding));
  }
  output.Say(fmt::format("{}, {} and {}, as seen by {}.", Count(problems, "problem"), Count(risks, "risk"),
                         Count(findings.elements.size() - problems - risks, "note"), cluster.entry().Text()));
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
              "Shows the findings of CLUSTER DOCTOR. A problem affects clients now; a risk may affect them after one\n"
              "more failure. Exits with 1 if there is a problem. Changes nothing.\n",
          .options = {{"--strict", "", "also exit with 1 if there is a risk"}},
          .examples = {"skein-admin doctor 127.0.0.1:7000"},
          .run = RunDoctor};
}

}  // namespace skein::admin

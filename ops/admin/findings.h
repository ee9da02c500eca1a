// The findings of CLUSTER DOCTOR, for `skein-admin doctor` and `status`.
#ifndef SKEIN_OPS_ADMIN_FINDINGS_H_
#define SKEIN_OPS_ADMIN_FINDINGS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"

namespace skein::admin {

struct Finding {
  std::string severity;
  std::string code;
  std::string text;
  std::string fix;
  std::vector<std::string> commands = {};
  std::string may_lose = "Nothing.";
  std::string runbook = "";
};

// Unreachable nodes with their consequences, or a finding that stands alone.
struct FindingGroup {
  struct LostNode {
    std::string id, name, zone;
  };

  Finding summary;
  std::vector<LostNode> nodes = {};
  std::vector<Finding> consequences = {};

  bool is_cause() const { return !nodes.empty(); }
};

// Asks the cluster's entry node.
absl::StatusOr<std::vector<FindingGroup>> ReadFindings(Cluster& cluster);

// Gives the suggested redis-cli commands the user and TLS options of this run, so that they work in the same shell.
// They never contain the password.
void UseOwnOptions(const Arguments& arguments, std::vector<FindingGroup>* groups);

// "risk (code): text" and a line end, for Output::Write.
std::string FindingLine(const Finding& finding);
Json FindingJson(const Finding& finding);
Json GroupsJson(const std::vector<FindingGroup>& groups);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FINDINGS_H_

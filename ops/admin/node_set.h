// What `config` and `acl` share: comparing a setting across nodes, and changing it on all of them.
#ifndef SKEIN_OPS_ADMIN_NODE_SET_H_
#define SKEIN_OPS_ADMIN_NODE_SET_H_

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "ops/admin/base/cluster.h"
#include "ops/admin/base/output.h"

namespace skein::admin {

// One node's directives or users, by name. The values are fit to print.
using Settings = std::map<std::string, std::string>;

// Each function is called for one node at a time. Their errors must not contain secrets.
struct Change {
  using Step = std::function<absl::Status(Connection&)>;
  Step validate;                // changes nothing; Aborted if the node would refuse the change
  Step apply;                   // atomic; Aborted or Unauthenticated means that nothing has changed
  Step save;                    // null: the change is not persisted
  std::set<std::string> users;  // the users whose passwords or rules a shared change affects
};

class NodeSet {
 public:
  // --only, --skip, --save and -x.
  static std::vector<Option> Options();
  // All nodes of the cluster at the first operand, as limited by --only and --skip.
  static absl::StatusOr<NodeSet> Open(const Arguments& arguments);

  // Prints each setting with the nodes that have each value. Fails if a node cannot be read. With `only_differences`
  // it leaves out the settings on which the nodes agree, and fails if any remain.
  absl::Status Show(const std::function<absl::StatusOr<Settings>(Connection&)>& read, bool only_differences,
                    Output& output);
  // Validates on every node, then applies node by node until one fails. Reports the outcome for every node.
  absl::Status Apply(const Change& change, bool dry_run, Output& output);
  // Whether a change on one node reaches all, through cluster-shared-state.
  absl::StatusOr<bool> SharesState();
  // Returns the directives whose changes reach all nodes through cluster-shared-state.
  absl::StatusOr<std::set<std::string>> SharedDirectives();
  // Validates and applies on one node, which passes the change on and has all nodes save it.
  absl::Status ApplyShared(const Change& change, bool dry_run, Output& output);
  absl::Status ValidateOnEntry(const Change& change);
  // Warns if replicas cannot log in, given the directives in `assumed`, or if that cannot be checked.
  void WarnOfReplicaLockout(const Settings& assumed, Output& output);

  size_t size() const { return nodes_.size(); }

 private:
  NodeSet(Cluster cluster, std::vector<Address> nodes) : cluster_(std::move(cluster)), nodes_(std::move(nodes)) {}
  absl::Status Run(const Change::Step& step, const Address& node);
  absl::Status Validate(const Change& change, Output& output);

  Cluster cluster_;
  std::vector<Address> nodes_;
};

// Whether --only or --skip is given.
inline bool SelectsNodes(const Arguments& arguments) { return arguments.Has("--only") || arguments.Has("--skip"); }

// The operands after HOST:PORT and the action. With -x, standard input is the last one.
absl::StatusOr<std::vector<std::string>> ActionOperands(const Arguments& arguments);
// The second operand in lower case, or "diff".
std::string ActionOf(const Arguments& arguments);

// For --save: Aborted if the node has no configuration file.
absl::Status CheckHasConfigFile(Connection& connection);
// Users are saved in the ACL file if there is one, and otherwise in the configuration file.
absl::StatusOr<bool> HasAclFile(Connection& connection);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_NODE_SET_H_

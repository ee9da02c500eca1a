// What this node's ACL file held when it was last loaded or saved. MERGE-ACLFILE applies the changes since then, also
// after a restart. Thread-safe.
#ifndef SKEIN_NODE_CATALOG_ACL_FILE_BASELINE_H_
#define SKEIN_NODE_CATALOG_ACL_FILE_BASELINE_H_

#include <map>
#include <string>

#include "node/acl/user_definitions.h"
#include "node/config/config.h"
#include "storage/base/mutex.h"

namespace skein::node {

class AclFileBaseline {
 public:
  using Digests = std::map<std::string, std::string>;  // by user

  static std::string DigestOf(const std::string& rules);

  // Empty if none has been recorded.
  Digests Read(const Config& config);
  // A failure is only logged: the next merge then repeats changes.
  void Record(const Config& config, const UserDefinitions& users);
  // Records the file as it is now, if there is one.
  void RecordFile(const Config& config, const AclEnvironment& env);

 private:
  storage::Mutex mutex_;  // serializes access to the baseline file
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_ACL_FILE_BASELINE_H_

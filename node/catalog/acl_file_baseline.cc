#include "node/catalog/acl_file_baseline.h"

#include <cstddef>
#include <sstream>

#include "glog/logging.h"
#include "node/acl/digest.h"
#include "node/catalog/catalog_file.h"
#include "node/config/text.h"
#include "storage/base/file.h"

namespace skein::node {
namespace {

constexpr size_t kMaxBaselineBytes = size_t{256} << 20;

std::string BaselinePath(const Config& config) { return CatalogPath(config) + ".aclfile"; }

}  // namespace

std::string AclFileBaseline::DigestOf(const std::string& rules) { return Cat(Digest64(rules)); }

AclFileBaseline::Digests AclFileBaseline::Read(const Config& config) {
  const storage::MutexLock lock(&mutex_);
  std::istringstream lines(storage::RealFileSystem()->ReadFile(BaselinePath(config), kMaxBaselineBytes).value_or(""));
  Digests digests;
  for (std::string digest, name; std::getline(lines, digest, ' ') && std::getline(lines, name);) digests[name] = digest;
  return digests;
}

void AclFileBaseline::Record(const Config& config, const UserDefinitions& users) {
  std::string lines;
  for (const auto& [name, rules] : users) lines += Cat(DigestOf(rules.Describe()), " ", name, "\n");
  const storage::MutexLock lock(&mutex_);
  const absl::Status status = storage::RealFileSystem()->ReplaceFile(BaselinePath(config), lines);
  LOG_IF(WARNING, !status.ok()) << "shared state: cannot record the contents of aclfile: " << status.message();
}

void AclFileBaseline::RecordFile(const Config& config, const AclEnvironment& env) {
  if (config.aclfile.empty()) return;
  if (const absl::StatusOr<UserDefinitions> users = ReadUserDefinitions(config, env); users.ok())
    Record(config, *users);
}

}  // namespace skein::node

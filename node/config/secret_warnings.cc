#include "node/config/secret_warnings.h"

#include <utility>

#include "bus/runtime/bus.h"
#include "node/config/start.h"
#include "node/config/text.h"
#include "storage/base/utf8.h"

namespace skein::node {

std::string SecretWarning(const Config& config, const Directive& directive) {
  if (directive.name == "cluster-secret-file" && !config.cluster_secret_file.empty()) {
    // A file that cannot be read is reported where the secrets are loaded.
    const auto secrets = bus::ReadSecretFile(PathOf(config, config.cluster_secret_file));
    if (!secrets.ok()) return "";
    for (const std::string& secret : *secrets) {
      std::string warning = storage::StrayCharacterWarning("a secret in cluster-secret-file", secret);
      if (!warning.empty()) return warning;
    }
  }
  // The passwords of `user` lines are checked with those of an ACL file.
  if (!directive.Is(Directive::kSensitive) || directive.type != Directive::Type::kString) return "";
  return storage::StrayCharacterWarning(Cat("the value of ", directive.name), DirectiveValue(directive, config));
}

std::vector<std::string> SecretWarnings(const Config& config) {
  std::vector<std::string> warnings;
  for (const Directive& directive : Directives()) {
    if (std::string warning = SecretWarning(config, directive); !warning.empty())
      warnings.push_back(std::move(warning));
  }
  return warnings;
}

}  // namespace skein::node

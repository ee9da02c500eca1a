// Warns about passwords and secrets in the configuration that contain stray characters (storage/base/utf8.h).
#ifndef SKEIN_NODE_CONFIG_SECRET_WARNINGS_H_
#define SKEIN_NODE_CONFIG_SECRET_WARNINGS_H_

#include <string>
#include <vector>

#include "node/config/config.h"
#include "node/config/directives.h"

namespace skein::node {

// Returns the warning about the value of one directive, or an empty string. For cluster-secret-file, it reads the file.
std::string SecretWarning(const Config& config, const Directive& directive);
// Returns the warnings about all directives.
std::vector<std::string> SecretWarnings(const Config& config);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_SECRET_WARNINGS_H_

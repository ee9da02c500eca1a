// What `port 0` implies: a node without a plain client port sends and accepts nothing secret unencrypted. This changes
// the defaults of tls-cluster, tls-replication and http-plain-logins. A value that the user has set stays.
#ifndef SKEIN_NODE_CONFIG_TLS_ONLY_H_
#define SKEIN_NODE_CONFIG_TLS_ONLY_H_

#include <set>

#include "absl/status/status.h"
#include "node/config/config.h"
#include "node/config/directives.h"

namespace skein::node {

using DirectiveSet = std::set<const Directive*>;

// Gives these directives, unless they are in `given`, the defaults that follow from the ports of `ports`.
void ApplyTlsOnlyDefaults(const Config& ports, const DirectiveSet& given, Config* config);

// The same for a CONFIG SET of the directives `given`, if it closes the plain port. Returns FailedPrecondition if a new
// default would cut the node off from its cluster or its primary. Opening the port again changes no directive.
absl::Status FollowClosedPort(const Config& before, const DirectiveSet& given, Config* config);

// Whether the node refuses to connect to the plain client port of a member.
inline bool DialsOnlyTls(const Config& config) {
  return config.port == 0 && config.tls_port != 0 && config.tls_replication;
}
inline constexpr char kMemberLacksTls[] =
    "the other node has no tls-port, and this node sends nothing unencrypted because its port is 0";

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_TLS_ONLY_H_

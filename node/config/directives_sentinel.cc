// The directives of sentinel-port (node/sentinel).
#include <vector>

#include "node/config/directives.h"

namespace skein::node::internal {

std::vector<Directive> SentinelDirectives() {
  return {
      {.name = "sentinel-port",
       .type = Directive::Type::kInteger,
       .flags = Directive::kImmutable,
       .field = &Config::sentinel_port,
       .max = 65535,
       .help = "TCP port on which Sentinel clients discover the primary; 0: none. Needs cluster-sharding no."},
      {.name = "sentinel-primary-name",
       .flags = Directive::kImmutable,
       .field = &Config::sentinel_primary_name,
       .help = "The name by which Sentinel clients ask for the primary."},
      {.name = "sentinel-announce-port",
       .type = Directive::Type::kInteger,
       .field = &Config::sentinel_announce_port,
       .max = 65535,
       .help = "The port that other nodes list for this one in SENTINEL SENTINELS; 0: sentinel-port."},
      {.name = "sentinel-auth",
       .type = Directive::Type::kBool,
       .field = &Config::sentinel_auth,
       .help = "Clients of sentinel-port must authenticate as on the data port; no: only for SENTINEL FAILOVER, and to "
               "see users and other clients."},
      {.name = "sentinel-tls",
       .type = Directive::Type::kEnum,
       .field = &Config::sentinel_tls,
       .choices = {"auto", "yes", "no"},
       .help = "Use TLS on sentinel-port, and give its clients the nodes' TLS ports; auto: if port is 0."},
  };
}

}  // namespace skein::node::internal

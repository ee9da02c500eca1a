// Joins the catalog (catalog/) to the loops, the sessions and the log of this node.
#include <algorithm>
#include <functional>
#include <utility>

#include "node/catalog/applier.h"
#include "node/commands/server/server.h"
#include "node/migration/migration_control.h"
#include "node/replication/replication_service.h"
#include "node/server/node_impl.h"

namespace skein::node {

CatalogParts NodeImpl::MakeCatalogParts() {
  const auto write_libraries = [this](bool cautious, std::function<void(const absl::Status&)> done) {
    loops().Post(0, [this, cautious, done = std::move(done)] {
      // Any write would make the log of a primary that has restarted empty look newer than that of its replicas.
      const auto online = [](const auto& replica) { return replica.state == "online"; };
      if (cautious && !has_keys_ && std::ranges::none_of(replication_->Info().replicas, online)) {
        return done(absl::UnavailableError("this primary has restarted without keys, and waits for a replica"));
      }
      migrations_->WriteSharedFunctions(done);
    });
  };
  return {.node = this,
          .loops = &shared_.apis,
          .libraries = &shared_.libraries,
          .review_clients = ReviewClients,
          .write_libraries = write_libraries,
          .secrets = [this] { return secrets(); }};
}

}  // namespace skein::node

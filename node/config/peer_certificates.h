// Certificates that load, but that the cluster bus or replication cannot use.
#ifndef SKEIN_NODE_CONFIG_PEER_CERTIFICATES_H_
#define SKEIN_NODE_CONFIG_PEER_CERTIFICATES_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bus/tls/tls.h"
#include "node/config/config.h"

namespace skein::node {

// Returns the reasons for which a node with the same configuration would reject `tls`, which may be null.
std::vector<std::string> PeerCertificateWarnings(const Config& config, const bus::TlsContextPtr& tls);

// Returns FailedPrecondition if the change from `before` and `current` (which may be null) to `config` and `next` gives
// peers a new reason to reject the certificate, in a cluster with tls-cluster or tls-replication. A fault that
// `current` already has is allowed, because the peers may trust other CAs than this node does.
absl::Status CheckPeerCertificates(const Config& before, const bus::TlsContextPtr& current, const Config& config,
                                   const bus::TlsContext& next);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_PEER_CERTIFICATES_H_

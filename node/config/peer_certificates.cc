#include "node/config/peer_certificates.h"

#include <algorithm>
#include <utility>

#include "bus/tls/peer_use.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

bool PeersVerifyCertificate(const Config& config, bool as_client) {
  if (config.cluster_enabled && config.tls_cluster) return true;
  const bool replicates = config.tls_replication || (config.cluster_enabled && config.port == 0);
  return replicates && config.tls_port != 0 && (!as_client || config.tls_auth_clients != "no");
}

std::string DescribeCertificateFault(const Config& config, bool as_client, const std::string& fault) {
  const bool separate = as_client && !config.tls_client_cert_file.empty();
  return Cat("other nodes may reject this node: the certificate in ",
             separate ? "tls-client-cert-file " : "tls-cert-file ", fault);
}

}  // namespace

std::vector<std::string> PeerCertificateWarnings(const Config& config, const bus::TlsContextPtr& tls) {
  std::vector<std::string> warnings;
  for (const bool as_client : {false, true}) {
    if (tls == nullptr || !PeersVerifyCertificate(config, as_client)) continue;
    const bus::CertificateFaults faults = bus::FaultsForPeers(*tls, as_client);
    for (const std::string& fault : {faults.usage, faults.trust}) {
      if (fault.empty()) continue;
      std::string warning = DescribeCertificateFault(config, as_client, fault);
      if (std::ranges::count(warnings, warning) == 0) warnings.push_back(std::move(warning));
    }
  }
  return warnings;
}

absl::Status CheckPeerCertificates(const Config& before, const bus::TlsContextPtr& current, const Config& config,
                                   const bus::TlsContext& next) {
  if (!config.cluster_enabled || (!config.tls_cluster && !config.tls_replication)) return absl::OkStatus();
  const bool secures_bus = config.tls_cluster && !before.tls_cluster;
  for (const bool as_client : {false, true}) {
    if (!PeersVerifyCertificate(config, as_client)) continue;
    const bus::CertificateFaults faults = bus::FaultsForPeers(next, as_client);
    const bus::CertificateFaults known = current != nullptr ? bus::FaultsForPeers(*current, as_client) : faults;
    if (!faults.usage.empty() && (known.usage.empty() || secures_bus)) {
      return absl::FailedPreconditionError(DescribeCertificateFault(config, as_client, faults.usage));
    }
    if (!faults.trust.empty() && known.trust.empty()) {
      return absl::FailedPreconditionError(DescribeCertificateFault(config, as_client, faults.trust));
    }
  }
  return absl::OkStatus();
}

}  // namespace skein::node

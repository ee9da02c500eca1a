// Whether other nodes would accept this node's certificates, if they trust the same CAs. Dates are left to validity.h.
#ifndef SKEIN_BUS_TLS_PEER_USE_H_
#define SKEIN_BUS_TLS_PEER_USE_H_

#include <string>

#include "bus/tls/tls.h"

namespace skein::bus {

// The reasons why a peer would reject a certificate. Each text completes "the certificate in FILE ...", and is empty if
// the certificate does not have that fault.
struct CertificateFaults {
  std::string usage;  // its key usage excludes the role, so every peer rejects it
  std::string trust;  // the context's own CAs do not verify it
};

// Examines the certificate that `context` presents when it dials (`as_client`), or else when it accepts.
CertificateFaults FaultsForPeers(const TlsContext& context, bool as_client);

}  // namespace skein::bus

#endif  // SKEIN_BUS_TLS_PEER_USE_H_

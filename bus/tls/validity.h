// Certificates that are not valid now. A node starts with them and logs a warning, because its clock may be wrong. They
// never replace valid ones.
#ifndef SKEIN_BUS_TLS_VALIDITY_H_
#define SKEIN_BUS_TLS_VALIDITY_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bus/tls/tls.h"

namespace skein::bus {

// Returns a warning for each file in which the node's certificate, or every CA certificate, is expired or not yet
// valid. Unreadable files are left to TlsContext::Create.
std::vector<std::string> CertificatesOutOfTime(const TlsOptions& options);

// FailedPrecondition if a certificate, a chain or all authorities of `next` are not valid now, and those of `current`
// are.
absl::Status CheckReplacement(const TlsContext& current, const TlsContext& next);

struct CertificateExpiry {
  const char* directive;
  int64_t unix_seconds;
};
// The first of the loaded certificates to expire, whatever the files hold now. Of the authorities, the last one counts.
CertificateExpiry FirstExpiry(const TlsContext& context);

}  // namespace skein::bus

#endif  // SKEIN_BUS_TLS_VALIDITY_H_

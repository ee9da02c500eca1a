// Certificates that are not valid now. They are no reason to refuse a configuration (a clock may be wrong, a
// certificate may be valid from tomorrow on), but whoever wonders why connections fail should find them in the log.
#ifndef SKEIN_BUS_TLS_VALIDITY_H_
#define SKEIN_BUS_TLS_VALIDITY_H_

#include <string>
#include <vector>

#include "bus/tls/tls.h"

namespace skein::bus {

// A sentence for each file that has, of its own certificate or of all authorities, none that is valid now; files that
// cannot be read are TlsContext::Create's to refuse.
std::vector<std::string> CertificatesOutOfTime(const TlsOptions& options);

struct CertificateExpiry {
  const char* directive;
  int64_t unix_seconds;
};
// The first of the loaded certificates to expire, whatever the files hold now. Of the authorities, the last one counts.
CertificateExpiry FirstExpiry(const TlsContext& context);

}  // namespace skein::bus

#endif  // SKEIN_BUS_TLS_VALIDITY_H_

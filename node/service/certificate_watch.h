// tls-auto-reload-interval: notices that certificate and key files have changed.
#ifndef SKEIN_NODE_SERVICE_CERTIFICATE_WATCH_H_
#define SKEIN_NODE_SERVICE_CERTIFICATE_WATCH_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "node/config/config.h"

namespace skein::node {

class CertificateWatch {
 public:
  // Construct before the files are first loaded, so that no change is missed.
  explicit CertificateWatch(const Config& config);

  // Calls `reload` if the interval has passed and a file has changed. After a failure, such as a new certificate whose
  // key has not been written yet, it tries again in each interval.
  void Check(const Config& config, absl::FunctionRef<absl::Status()> reload);

 private:
  std::string loaded_;  // identifies the files' versions
  int64_t checked_ms_;  // CLOCK_MONOTONIC
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_CERTIFICATE_WATCH_H_

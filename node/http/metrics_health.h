// The metrics that do not come from INFO: the findings of CLUSTER DOCTOR, and the expiry of the certificates.
// Used by the HTTP thread only.
#ifndef SKEIN_NODE_HTTP_METRICS_HEALTH_H_
#define SKEIN_NODE_HTTP_METRICS_HEALTH_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "bus/api/topology.h"
#include "bus/tls/tls.h"
#include "node/http/member_status_cache.h"

namespace skein::node {

// Surveys the members only when the node is scraped, and reuses the result for longer in a larger cluster.
class DoctorMetrics {
 public:
  // `wake` is called on any thread when a member has answered.
  DoctorMetrics(MemberStatusCache::Inquire inquire, std::function<void()> wake);

  // Starts a survey, unless one is running or the last one is recent.
  void Request(const bus::Topology& cluster, int64_t now_ms);
  // Continues the running survey. Call it after `wake` and at the deadline.
  void Poll(const bus::Topology& cluster, int64_t now_ms);
  // Set while a survey is running.
  std::optional<int64_t> deadline_ms() const { return deadline_ms_; }
  // The result of the last survey, in the text format of Prometheus.
  const std::string& text() const { return text_; }

 private:
  MemberStatusCache statuses_;
  std::optional<int64_t> deadline_ms_;
  int64_t fresh_until_ms_ = 0;
  std::string text_;
};

// Empty if `context` is null.
std::string CertificateMetrics(const bus::TlsContextPtr& context);

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_METRICS_HEALTH_H_

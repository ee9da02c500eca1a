// Converts INFO and CLUSTER INFO to the Prometheus text format.
//
// Metrics that redis_exporter also has keep its names and meanings, so its dashboards work. Metrics specific to Skein
// begin with "skein_".
#ifndef SKEIN_NODE_HTTP_METRICS_H_
#define SKEIN_NODE_HTTP_METRICS_H_

#include <string>
#include <string_view>

namespace skein::node {

// `info` is the reply to INFO everything. `cluster_info` is the reply to CLUSTER INFO, or empty.
std::string MetricsOf(std::string_view info, std::string_view cluster_info);

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_METRICS_H_

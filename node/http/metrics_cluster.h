// The metrics that come from CLUSTER INFO.
#ifndef SKEIN_NODE_HTTP_METRICS_CLUSTER_H_
#define SKEIN_NODE_HTTP_METRICS_CLUSTER_H_

#include "node/http/metrics_families.h"
#include "node/http/metrics_input.h"

namespace skein::node {

void AddClusterMetrics(const InfoFields& cluster, MetricFamilies* out);

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_METRICS_CLUSTER_H_

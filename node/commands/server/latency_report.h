// LATENCY GRAPH and LATENCY DOCTOR: what the monitor has seen, for people.
#ifndef SKEIN_NODE_COMMANDS_SERVER_LATENCY_REPORT_H_
#define SKEIN_NODE_COMMANDS_SERVER_LATENCY_REPORT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "node/api/latency_monitor.h"
#include "node/config/config.h"

namespace skein::node {

// Columns of characters, a sample each, with its age at `now` (Unix seconds) below; as redis-server draws them. There
// are samples.
std::string DrawLatencies(std::string_view event, const LatencyHistory& history, int64_t now);

// What has been seen, and what helps against it here.
std::string ReportLatencies(const LatencyHistories& all, const Config& config, int64_t now);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_LATENCY_REPORT_H_

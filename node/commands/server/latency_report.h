// The human-readable reports of LATENCY GRAPH and LATENCY DOCTOR.
#ifndef SKEIN_NODE_COMMANDS_SERVER_LATENCY_REPORT_H_
#define SKEIN_NODE_COMMANDS_SERVER_LATENCY_REPORT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "node/api/latency_monitor.h"
#include "node/config/config.h"

namespace skein::node {

// Draws one column for each sample, labelled with its age at `now` (Unix seconds), as Redis does. The history must not
// be empty.
std::string DrawLatencies(std::string_view event, const LatencyHistory& history, int64_t now);

// Describes the latency events, and gives advice for this configuration.
std::string ReportLatencies(const LatencyHistories& all, const Config& config, int64_t now);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_LATENCY_REPORT_H_

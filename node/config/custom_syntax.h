// Directive::Parse and Directive::Format for the rows of directives_bound.cc whose values have a syntax of their own.
#ifndef SKEIN_NODE_CONFIG_CUSTOM_SYNTAX_H_
#define SKEIN_NODE_CONFIG_CUSTOM_SYNTAX_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "node/config/config.h"

namespace skein::node::internal {

// latency-tracking-info-percentiles
absl::Status ParsePercentiles(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatPercentiles(const Config& config);

// notify-keyspace-events
absl::Status ParseEvents(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatEvents(const Config& config);

// rdbcompression
absl::Status ParseRdbCompression(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatRdbCompression(const Config& config);

// save
absl::Status ParseSave(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatSave(const Config& config);

// client-output-buffer-limit
absl::Status ParseOutputLimits(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatOutputLimits(const Config& config);

// maxmemory-clients
absl::Status ParseClientMemory(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatClientMemory(const Config& config);

// cluster-secret
absl::Status ParseSecrets(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatSecrets(const Config& config);

// bus-io-threads
absl::Status ParseIoThreads(const std::vector<std::string>& arguments, Config* config);
std::vector<std::string> FormatIoThreads(const Config& config);

}  // namespace skein::node::internal

#endif  // SKEIN_NODE_CONFIG_CUSTOM_SYNTAX_H_

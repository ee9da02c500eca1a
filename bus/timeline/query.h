// Selections from a timeline. Arguments and results are newest first.
#ifndef SKEIN_BUS_TIMELINE_QUERY_H_
#define SKEIN_BUS_TIMELINE_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bus/timeline/entry.h"

namespace skein::bus::timeline {

struct Query {
  int64_t since_ms = 0;
  size_t count = SIZE_MAX;
  // An entry must match one of each list that is not empty.
  std::vector<std::string> kinds = {};
  std::vector<std::string> nodes = {};  // names, addresses, or six or more characters of IDs
};

// InvalidArgument for an unknown kind, or a node that is neither a member nor in any entry.
absl::StatusOr<Entries> Select(const Entries& entries, const Topology& topology, const Query& query);

// For the console: the newest entries, and a few of each section however old they are.
Entries Highlights(const Entries& entries);

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_QUERY_H_

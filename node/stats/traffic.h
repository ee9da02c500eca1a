// Rates, errors and latency percentiles of recent commands, for one loop, one node or the whole cluster.
#ifndef SKEIN_NODE_STATS_TRAFFIC_H_
#define SKEIN_NODE_STATS_TRAFFIC_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "proto/bus.pb.h"

namespace skein::node {

// Events per second by duration. Bucket `b` ends at 2^(b/4) nanoseconds, which is part of the bus protocol.
class LatencyRates {
 public:
  void Add(double nanos, double per_second);
  void Add(const proto::Traffic::Histogram& histogram);
  void Write(proto::Traffic::Histogram* out) const;

  double per_second() const;
  // The end of the bucket that holds the percentile, or -1 if there are no events.
  double PercentileMicros(double percent) const;

 private:
  std::map<uint32_t, double> rates_;  // by bucket
};

struct CommandTraffic {
  double calls = 0;      // per second, including refused calls
  double errors = 0;     // per second, without redirections
  LatencyRates latency;  // of the execution; empty with latency-tracking no
};

struct Traffic {
  // A node reports at most so many commands, and so many error codes.
  static constexpr size_t kMaxReported = 24;

  // Adds the report of a loop or a node. Invalid numbers are ignored.
  void Add(const proto::Traffic& report);
  // Keeps the `limit` most frequent error codes, and `limit` commands: those with the most calls, the highest latency
  // and the most errors.
  proto::Traffic Report(size_t limit = kMaxReported) const;

  CommandTraffic all;
  std::map<std::string, CommandTraffic> commands;  // by full name, such as "client|list"
  std::map<std::string, double> errors;            // per second, by code, without redirections
  LatencyRates commit_wait;                        // of the replies that waited for a disk or a replica
  double failures = 0;                             // per second: the errors that are not the client's mistake
  bool truncated = false;                          // the two maps lack rare entries, which `all` includes
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_TRAFFIC_H_

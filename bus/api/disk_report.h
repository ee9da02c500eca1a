// What is wrong with a node's disk. The data plane tells the bus, and the nodes of a shard tell each other.
#ifndef SKEIN_BUS_API_DISK_REPORT_H_
#define SKEIN_BUS_API_DISK_REPORT_H_

#include <cstdint>

namespace skein::bus {

// A set of the bits below, which are part of the protocol (Heartbeat.disk_faults).
using DiskFaults = uint8_t;
inline constexpr DiskFaults kLogFails = 1;
inline constexpr DiskFaults kLogHangs = 2;       // a write or sync has been running for more than kLogHangMs
inline constexpr DiskFaults kSnapshotFails = 4;  // and stop-writes-on-bgsave-error applies
inline constexpr DiskFaults kStateFileFails = 8;

inline constexpr DiskFaults kPreventsWrites = kLogFails | kLogHangs | kSnapshotFails;
// A new primary must save its election, and sync a record to each log.
inline constexpr DiskFaults kPreventsPromotion = kLogFails | kLogHangs | kStateFileFails;

inline constexpr int64_t kLogHangMs = 2000;

inline constexpr char kReplicaDiskFails[] =
    "ERR This replica cannot write to its disk, so it cannot be promoted. See CLUSTER DOCTOR";

struct DiskReport {
  DiskFaults faults = 0;    // never kStateFileFails, which the bus finds itself
  bool only_stall = false;  // the data plane is unhealthy only because of its disk, so it still serves reads
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_DISK_REPORT_H_

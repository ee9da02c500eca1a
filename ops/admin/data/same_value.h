// Compares values of two servers. Only streams, module values and packed collections are decoded for that.
#ifndef SKEIN_OPS_ADMIN_DATA_SAME_VALUE_H_
#define SKEIN_OPS_ADMIN_DATA_SAME_VALUE_H_

#include <cstdint>

#include "ops/admin/data/key_reader.h"
#include "storage/base/types.h"

namespace skein::admin {

// Whether both have the same type, contents and expiry times. Keys and hash fields that expire by `horizon` count as
// absent. Encodings are ignored, and so is what Redis changes without telling its replicas: the times of consumers and
// deliveries, delivery counts, the read counters of groups, and the state of idempotent producers. If `a` is a stream
// of Redis 5 or 6, the counters that those lack are ignored too.
bool SameValue(const KeyValue& a, const KeyValue& b, storage::UnixMillis horizon);

// A hash of the type, contents and expiry times. It ignores encodings, unless the value cannot be decoded.
uint64_t FingerprintOf(const KeyValue& value);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_SAME_VALUE_H_

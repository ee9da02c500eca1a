// The effects on idempotent producers. They do nothing unless the key holds a stream, and observers see none of them.
// See write_context.h for the conventions.
#ifndef SKEIN_STORAGE_SHARD_PRODUCER_EFFECTS_H_
#define SKEIN_STORAGE_SHARD_PRODUCER_EFFECTS_H_

#include <cstdint>

#include "storage/base/types.h"
#include "storage/keyspace/stream_id.h"

namespace skein::storage {

class WriteContext;
struct ProducedMessage;
struct ProducerSettings;

// "XIDMPSET key seconds messages added duplicates". If the limits change, all messages are forgotten.
void ProducersSet(WriteContext& context, uint32_t db, const Key& key, const ProducerSettings& settings);
// "XIDMPADD key producer message id": see StreamProducers::Record.
void ProducersRecord(WriteContext& context, uint32_t db, const Key& key, const ProducedMessage& message, StreamId id);
// "XIDMPEXPIRE key time limit": see StreamProducers::Expire.
void ProducersExpire(WriteContext& context, uint32_t db, const Key& key, UnixMillis time, uint64_t limit);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_PRODUCER_EFFECTS_H_

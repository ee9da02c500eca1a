// Writes a stream as Redis 7.0, 7.2, 8.6 or 8.8 does; storage/rdb/README.md describes the layout.
#ifndef SKEIN_STORAGE_RDB_STREAM_WRITER_H_
#define SKEIN_STORAGE_RDB_STREAM_WRITER_H_

#include "absl/functional/function_ref.h"
#include "storage/keyspace/stream.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// The oldest type that holds the stream. `valkey`, `active_times`: see RdbEncoderOptions.
uint8_t StreamTypeOf(const Stream& stream, bool valkey, bool active_times);

// Whether a field or value has one of the sizes at which the two forms of back lengths differ.
bool HasAmbiguousBacklen(const Stream& stream);

// `type` is the result of StreamTypeOf, or a later one. `pause` is called after each part, and may drain the output.
void WriteStream(const Stream& stream, uint8_t type, bool short_backlen, CompressionLuck* luck, RdbWriter* writer,
                 absl::FunctionRef<void()> pause);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_STREAM_WRITER_H_

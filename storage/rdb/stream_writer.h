// Writes a stream as Redis 7.0 or 7.2 does; storage/rdb/README.md describes the layout.
#ifndef SKEIN_STORAGE_RDB_STREAM_WRITER_H_
#define SKEIN_STORAGE_RDB_STREAM_WRITER_H_

#include "absl/functional/function_ref.h"
#include "storage/keyspace/stream.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// Whether rdb::kTypeStream2 would lose something: its readers take a consumer's seen time for the active time.
bool NeedsActiveTimes(const Stream& stream);

// `type` is rdb::kTypeStream2 or kTypeStream3. `pause` is called after each part, and may take away what has been
// written.
void WriteStream(const Stream& stream, uint8_t type, CompressionLuck* luck, RdbWriter* writer,
                 absl::FunctionRef<void()> pause);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_STREAM_WRITER_H_

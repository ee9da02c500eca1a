// Writes a list as nodes of many elements (rdb::kTypeListQuicklist2), so that similar elements compress together.
#ifndef SKEIN_STORAGE_RDB_QUICKLIST_WRITER_H_
#define SKEIN_STORAGE_RDB_QUICKLIST_WRITER_H_

#include "absl/functional/function_ref.h"
#include "storage/keyspace/list.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

// Whether the list is long enough to gain from it, and each element fits in a node.
bool SuitsQuicklist(const Entry& entry);
// For such a list. `pause`: see WriteValue.
void WriteQuicklist(const List& list, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_QUICKLIST_WRITER_H_

// What a data set holds besides its keys. Only storage shard kLibraryShard has any of it. Code that copies, saves or
// loads a data set passes it on as a whole, and need not know its parts.
#ifndef SKEIN_STORAGE_RDB_STORED_DEFINITIONS_H_
#define SKEIN_STORAGE_RDB_STORED_DEFINITIONS_H_

#include "storage/rdb/index_definitions.h"
#include "storage/rdb/libraries.h"

namespace skein::storage {

struct StoredDefinitions {
  Libraries libraries = {};
  IndexDefinitions indexes = {};

  bool empty() const { return libraries.empty() && indexes.empty(); }
  // Adds the definitions of `other`, which replace those of the same kind and name.
  void Merge(const StoredDefinitions& other) {
    for (const auto& [name, source] : other.libraries) libraries[name] = source;
    for (const auto& [name, index] : other.indexes) indexes[name] = index;
  }
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_STORED_DEFINITIONS_H_

// The sources of function libraries, and the effects on them. Only shard kLibraryShard has any, and FLUSHALL keeps
// them. Every source must declare a name. Thread: the shard's.
#ifndef SKEIN_STORAGE_SHARD_LIBRARY_STORE_H_
#define SKEIN_STORAGE_SHARD_LIBRARY_STORE_H_

#include <span>
#include <string_view>

#include "storage/rdb/libraries.h"

namespace skein::storage {

class WriteContext;

class LibraryStore {
 public:
  // Both arguments must outlive this object. Nothing else may change `libraries`.
  LibraryStore(WriteContext* context, Libraries* libraries) : context_(*context), libraries_(*libraries) {}

  const Libraries& all() const { return libraries_; }
  // "LIBSET source ...": replaces libraries of the same names.
  void Set(std::span<const std::string_view> sources);
  // "LIBRESET [source ...]": replaces all libraries.
  void Reset(std::span<const std::string_view> sources);
  // "LIBDEL name". Returns false if there is no such library.
  bool Delete(std::string_view name);
  // Like Set, but not logged. Observers are still notified.
  void Load(const Libraries& libraries);

 private:
  void Put(std::span<const std::string_view> sources);

  WriteContext& context_;
  Libraries& libraries_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_LIBRARY_STORE_H_

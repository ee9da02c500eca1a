// Function libraries as named source texts. Only node/scripting interprets them.
#ifndef SKEIN_STORAGE_RDB_LIBRARIES_H_
#define SKEIN_STORAGE_RDB_LIBRARIES_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace skein::storage {

// By name. A source never changes, so copies share it, also with other threads.
using Libraries = std::map<std::string, std::shared_ptr<const std::string>, std::less<>>;

// The shard whose log and base hold them.
inline constexpr unsigned kLibraryShard = 0;

// The name in the first line of a source, "#!lua name=mylib". Empty if it has none.
std::string LibraryName(std::string_view source);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_LIBRARIES_H_

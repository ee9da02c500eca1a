// The two forms of listpack back lengths; see README.md.
#ifndef SKEIN_STORAGE_RDB_BACKLEN_H_
#define SKEIN_STORAGE_RDB_BACKLEN_H_

#include <cstdint>
#include <string_view>

namespace skein::storage {

// How to write a stream in which the forms differ. A server that gets the wrong one can crash.
enum class Backlen : uint8_t {
  kAuto,   // short, in a stream type that only Redis 8.8 and later accept; for a reader that is not known
  kLong,   // for servers before Redis 8.8 and Valkey 9.1
  kShort,  // for those two and later ones
};

// For a value of rdb-listpack-backlen.
constexpr Backlen BacklenNamed(std::string_view name) {
  return name == "long" ? Backlen::kLong : name == "short" ? Backlen::kShort : Backlen::kAuto;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_BACKLEN_H_

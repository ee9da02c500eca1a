// Size limits shared by commands and by the readers of files, logs and replication streams, so that anything written
// can be read.
//
// A reader treats a larger length as corrupt or malicious. It trusts a smaller one only as far as the data has arrived.
#ifndef SKEIN_STORAGE_BASE_LIMITS_H_
#define SKEIN_STORAGE_BASE_LIMITS_H_

#include <cstdint>

namespace skein::storage {

// The size of a string. proto-max-bulk-len can only lower it. An allocation can record a size of at most 64 GiB.
inline constexpr uint64_t kMaxString = uint64_t{32} << 30;
// The size of one argument, and therefore of a key, whose length an entry stores in 32 bits.
inline constexpr uint64_t kMaxArgument = 0xffff'ffff;
// The number of arguments of a command.
inline constexpr uint64_t kMaxArguments = 0x7fff'ffff;
// The size of a record's body: all changes of one command, transaction or script. In practice, memory runs out first.
inline constexpr uint64_t kMaxRecordBody = uint64_t{1} << 40;

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_LIMITS_H_

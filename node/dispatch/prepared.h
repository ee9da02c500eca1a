// One parsed command of a pipelined batch, and what has been found out about it before it runs.
#ifndef SKEIN_NODE_DISPATCH_PREPARED_H_
#define SKEIN_NODE_DISPATCH_PREPARED_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "node/stats/command_infos.h"
#include "storage/base/types.h"

namespace skein::node {

struct Prepared {
  enum class Kind : uint8_t {
    kUnknown,
    kArity,
    kNoAuth,
    kHostile,
    kCrossSlot,
    kSession,
    kAllShards,
    kHere,
    kElsewhere,
    kNowhere
  };
  CommandInfo* info;
  uint32_t argv_begin, argc;
  size_t begin, end;  // bytes of the input
  Kind kind;
  bool multiple_keys;
  bool keyed;                    // the slot is that of its keys
  bool whole;                    // see ShardWork
  const CommandSpec* judged_as;  // see ShardWork
  uint16_t slot;                 // kNoSlot: none
  uint32_t shard;
  int32_t key_index;
  std::optional<storage::Key> key;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_PREPARED_H_

// The commands that have been parsed together from one session's input.
#ifndef SKEIN_NODE_DISPATCH_BATCH_H_
#define SKEIN_NODE_DISPATCH_BATCH_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "node/dispatch/prepared.h"
#include "node/resp/resp.h"
#include "node/stats/command_meter.h"
#include "storage/keyspace/prefetcher.h"

namespace skein::node {

struct CommandBatch {
  // Large enough to amortize moving the state of the storage shards to this core's cache.
  static constexpr size_t kMaxCommands = 128;
  // If more keys were prefetched, they would be evicted from the CPU cache before they are used.
  static constexpr size_t kMaxFurtherKeys = 512;
  // Cheap commands are timed in groups of this size.
  static constexpr size_t kTimedGroup = 8;

  CommandBatch() { further_keys.reserve(kMaxFurtherKeys); }
  Args argv(size_t i) const { return {args.data() + commands[i].argv_begin, commands[i].argc}; }
  std::span<const Prepared> range(size_t begin, size_t end) const { return {commands.data() + begin, end - begin}; }
  // Records that the commands [begin, end) took `cycles` in total.
  void CountTime(CommandMeter* meter, uint64_t client, size_t begin, size_t end, uint64_t cycles) const;

  RequestParser parser;
  PartialCommand partial;
  std::vector<std::string_view> args;
  size_t size = 0;
  // The keys of each command after its first. `commands` points into this vector, so it must not reallocate.
  std::vector<storage::Key> further_keys;
  std::array<Prepared, kMaxCommands> commands{};
  std::array<storage::Prefetcher::Path, kMaxCommands> paths;  // prefetch state of each command's first key
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_BATCH_H_

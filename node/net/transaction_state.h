// A session's MULTI and WATCH state. The commands are in node/dispatch/transactions.h.
#ifndef SKEIN_NODE_NET_TRANSACTION_STATE_H_
#define SKEIN_NODE_NET_TRANSACTION_STATE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/api/call.h"
#include "node/api/command.h"
#include "node/shards/shard_work.h"
#include "node/stats/command_infos.h"
#include "node/util/buffer.h"
#include "node/util/fifo.h"

namespace skein::node {

// The commands queued after MULTI, with their arguments in one buffer.
class QueuedCommands {
 public:
  using Views = absl::InlinedVector<std::string_view, 32>;

  struct Command {
    const CommandSpec* spec;
    CommandInfo* info;     // of the session's loop
    uint32_t begin, argc;  // the range of its arguments in Words()
    int32_t key_index;     // of its first key; -1: none
    uint16_t slot;         // selects the storage shard; kNoSlot if it needs none
  };

  // The buffer of the arguments, in which the caller reserves room before Add.
  Buffer* buffer() { return &bytes_; }
  void Add(CommandInfo* info, Args argv, int32_t key_index, uint16_t slot) {
    commands_.push_back({info->stats.spec, info, static_cast<uint32_t>(sizes_.size()),
                         static_cast<uint32_t>(argv.size()), key_index, slot});
    for (const std::string_view word : argv) {
      bytes_.Append(word);
      sizes_.push_back(word.size());
    }
  }
  const std::vector<Command>& commands() const { return commands_; }
  size_t bytes() const { return bytes_.size() + sizes_.size() * sizeof(size_t); }
  size_t memory() const { return bytes() + commands_.size() * sizeof(Command); }

  // The arguments of all commands. The views are valid until the next Add.
  Views Words() const {
    Views words;
    words.reserve(sizes_.size());
    const char* at = bytes_.data();
    for (const size_t size : sizes_) {
      words.emplace_back(at, size);
      at += size;
    }
    return words;
  }

  // For a session that has moved to the loop that owns `infos`.
  void Rebind(CommandInfos* infos) {
    for (Command& command : commands_) command.info = infos->Of(command.spec);
  }

  // Keeps the allocated capacity.
  void Clear() {
    commands_.clear();
    bytes_.Clear();
    sizes_.clear();
  }

 private:
  std::vector<Command> commands_;
  Buffer bytes_;
  std::vector<size_t> sizes_;
};

struct Transaction {
  bool queuing = false;  // inside MULTI
  bool broken = false;   // a command was rejected after MULTI, so EXEC will fail
  uint32_t db = 0;       // the database in which the next queued command will run
  QueuedCommands queued;

  uint64_t watch_id = 0;                // see WatchedKeys; 0: nothing is watched
  std::vector<uint16_t> watched_slots;  // one for each shard that has watched keys
  size_t watched_bytes = 0, watched_keys = 0;

  // `bytes` is 0 for a key that was watched already.
  void CountWatch(size_t bytes) {
    watched_bytes += bytes;
    watched_keys += bytes != 0 ? 1 : 0;
  }
};

// An EXEC that has run except for administrative commands: one of them has deferred its reply, and the later ones wait
// for it. The reply to EXEC is sent when all have finished.
struct PendingExec {
  struct Postponed {
    size_t offset;   // in `made`, where its reply belongs
    size_t command;  // in `queued`
  };

  Buffer reply;  // the part of the reply to EXEC that has been assembled so far
  Buffer made;   // the replies of the commands that have already run
  size_t copied = 0;
  Fifo<Postponed> postponed;
  QueuedCommands queued;
  QueuedCommands::Views words;
  LogPoints points;
  bool muted = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_TRANSACTION_STATE_H_

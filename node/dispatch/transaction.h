// What a session has of a transaction: what it has queued since MULTI, what it watches, and what is left to be answered
// of an EXEC that ran in more than one piece.
#ifndef SKEIN_NODE_DISPATCH_TRANSACTION_H_
#define SKEIN_NODE_DISPATCH_TRANSACTION_H_

#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/api/command.h"
#include "node/util/buffer.h"
#include "storage/base/types.h"

namespace skein::node {

// Commands with their words, one after the other.
class QueuedCommands {
 public:
  struct Command {
    const CommandSpec* spec;
    uint32_t begin, argc;  // of its words
    uint32_t key;          // argument index of its only key; 0: not that simple
    uint16_t slot;         // of that key
  };
  void Add(const CommandSpec& spec, Args argv, uint32_t key, uint16_t slot) {
    const auto begin = static_cast<uint32_t>(sizes_.size());
    commands_.push_back({&spec, begin, static_cast<uint32_t>(argv.size()), key, slot});
    for (const std::string_view word : argv) {
      bytes_.Append(word);
      sizes_.push_back(word.size());
    }
  }
  const std::vector<Command>& commands() const { return commands_; }
  size_t bytes() const { return bytes_.size() + sizes_.size() * sizeof(size_t); }
  size_t memory() const { return bytes() + commands_.size() * sizeof(Command); }
  // All words; views that live until the next Add.
  std::vector<std::string_view> Words() const {
    std::vector<std::string_view> words;
    words.reserve(sizes_.size());
    const char* at = bytes_.data();
    for (const size_t size : sizes_) {
      words.emplace_back(at, size);
      at += size;
    }
    return words;
  }
  // Keeps its memory.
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

// Behind `start` stands the error for which an EXEC was refused: it becomes EXECABORT and names that. Errors that send
// a client to another node stay as they are, for it to follow.
void SayDiscarded(Buffer* reply, size_t start);

struct Transaction {
  bool queuing = false;  // MULTI has come
  bool broken = false;   // a command was refused since: EXEC does nothing
  QueuedCommands queued;
  // The slot of the keys that are watched; nothing: none are.
  std::optional<uint16_t> watched;
  size_t watched_bytes = 0;

  // As new, with the memory that it has.
  void Clear() {
    queuing = broken = false;
    queued.Clear();
    watched.reset();
    watched_bytes = 0;
  }
};

// Where sessions have their transactions from: one that has ended is kept for the next session.
class TransactionPool {
 public:
  // The session's; a new one if it has none.
  Transaction& Of(std::unique_ptr<Transaction>* held) {
    if (*held == nullptr) *held = spare_ != nullptr ? std::move(spare_) : std::make_unique<Transaction>();
    return **held;
  }
  void End(std::unique_ptr<Transaction> ended) {
    constexpr size_t kMostKept = 16u << 10;
    if (ended == nullptr || ended->queued.bytes() > kMostKept) return;
    ended->Clear();
    spare_ = std::move(ended);
  }

 private:
  std::unique_ptr<Transaction> spare_;  // null: none
};

// An EXEC some of whose commands are not the business of one shard: these run one after the other, as if they had been
// sent now, and their replies and those of the others leave in the order of the queue.
struct Playlist {
  // How unit_reply begins: the unit has run, or a key has changed that the client watched.
  static constexpr char kRan = '1', kChanged = '0';

  QueuedCommands queued;
  std::vector<std::string_view> words;  // of all of them
  std::vector<bool> ran;                // with the shard's unit
  size_t next = 0;                      // of the queue
  std::string unit_reply;               // of the unit's commands: the size and the bytes of each
  size_t reply_at = 0;
  uint32_t shard = 0;
  storage::Lsn need = 0;  // what the unit's replies wait for
  bool write = false;     // see ShardDone

  // The reply of the unit's next command; empty if the unit's reply has overflowed.
  std::string_view TakeUnitReply() {
    if (reply_at == unit_reply.size()) return {};
    uint64_t size;
    std::memcpy(&size, unit_reply.data() + reply_at, sizeof(size));
    const std::string_view bytes(unit_reply.data() + reply_at + sizeof(size), size);
    reply_at += sizeof(size) + size;
    return bytes;
  }
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_TRANSACTION_H_

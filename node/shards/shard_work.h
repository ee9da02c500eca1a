// What a loop is asked to do with the data of one of its shards: a command, or a transaction, wherever it comes from.
// LoopImpl::Run (node/shards/executor.cc) is the one way to do it.
#ifndef SKEIN_NODE_SHARDS_SHARD_WORK_H_
#define SKEIN_NODE_SHARDS_SHARD_WORK_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/call.h"
#include "node/api/command.h"
#include "storage/base/types.h"

namespace skein::storage {
class Shard;
}

namespace skein::node {

class LoopImpl;

struct ShardWork {
  const CommandSpec* spec;
  // By whose flags it is judged whether it may run: the spec's, those of all that a transaction holds, or what a
  // script declares.
  const CommandSpec* judged_as;
  Caller caller;
  Args argv;
  const storage::Key* first_key;  // hashed; null: it has none, or none that is known
  uint16_t slot;                  // of its keys; kNoSlot: it looks at the whole shard
  bool multiple_keys;
  bool whole = false;  // beside its keys it looks at, or changes, the whole shard

  bool is_transaction() const { return IsTransaction(*spec); }
  // Of what is sent to a shard: EXEC.
  static bool IsTransaction(const CommandSpec& spec) { return spec.scope == Scope::kSession && spec.keys.empty(); }
};

// A row that has those of the flags by which work is judged. kFlagMayReplicate: it may turn out to write.
const CommandSpec& JudgedAs(uint32_t flags);

// Words for what outlives the call that they came with.
class KeptWords {
 public:
  explicit KeptWords(Args words) : strings_(words.begin(), words.end()), views_(strings_.begin(), strings_.end()) {}
  KeptWords(const KeptWords&) = delete;
  KeptWords& operator=(const KeptWords&) = delete;
  Args args() const { return views_; }

 private:
  const std::vector<std::string> strings_;
  const std::vector<std::string_view> views_;
};

// Work for another time, or another loop.
struct KeptWork {
  explicit KeptWork(const ShardWork& from) : words(from.argv), work(from) {
    work.argv = words.args();
    work.first_key = nullptr;
  }
  const KeptWords words;
  ShardWork work;
};

struct ShardDone {
  enum class How : uint8_t {
    kRan,
    kRefused,  // the reply says why
    kNoRoom,   // nothing has happened: again when the shard's log or snapshot has room
    kWaits,    // nothing has happened: again when there is what it awaits
  };
  How how;
  storage::Lsn need = 0;   // what the reply must wait for; 0: nothing
  storage::Lsn wrote = 0;  // the end of the record that it appended; 0: none
  bool write = false;      // the reply confirms a write; a read that deletes an expired key does not
};

// What one shard answers to a question to all.
struct ShardPart {
  uint32_t shard = 0;
  std::string bytes;
  std::string error;       // not executed, and why (MISCONF)
  storage::Lsn lsn = 0;    // what the answer must wait for; 0: nothing
  storage::Lsn wrote = 0;  // end of the record it appended; 0: none
  bool write = false;      // see ShardDone
};
using ShardTask = std::function<std::string(LoopImpl&, storage::Shard&)>;

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_WORK_H_

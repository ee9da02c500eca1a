// The requests and results of the Executor.
#ifndef SKEIN_NODE_SHARDS_SHARD_WORK_H_
#define SKEIN_NODE_SHARDS_SHARD_WORK_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/api/call.h"
#include "node/api/command.h"
#include "node/api/slot_stats.h"
#include "node/shards/refusal.h"
#include "storage/base/slot.h"
#include "storage/base/types.h"

namespace skein::node {

// One command of a transaction.
struct QueuedCall {
  const CommandSpec* spec;
  Args argv;
};

// The selected database after a queued command has run in `db`.
uint32_t DatabaseAfter(const QueuedCall& call, uint32_t db, const Config& config);
// Whether the command uses keys beside those that it names in `db`: in another database as MOVE does, or by a pattern
// of SORT.
bool UsesUndeclaredKeys(const QueuedCall& call, uint32_t db, const Config& config);

// What a script or a transaction may use besides the keys that its commands name.
enum class Reach : uint8_t { kNamedKeys, kSlot, kAnyKey };

struct ShardWork {
  const CommandSpec* spec;
  // Supplies the flags for admission: the command's own, the union for a transaction, or those that a script declares.
  const CommandSpec* judged_as;
  Caller caller;
  Args argv;
  const storage::Key* first_key;  // hashed; null: it has none, or none that is known
  uint16_t slot;                  // of its keys; kNoSlot: it has none
  bool multiple_keys;
  bool whole = false;                               // it reads or changes the entire shard, not only its keys
  std::span<const QueuedCall> queued = {};          // of a transaction
  std::span<const storage::Key> further_keys = {};  // see Call
  bool disposable_argv = false;                     // see EffectLog::AddDisposable
  // It runs a script that may write, and may use keys that it has not declared. Those of a slot that is being migrated
  // can be on either node, which the script would find out halfway.
  bool writes_undeclared = false;
  Reach reach = Reach::kNamedKeys;

  bool may_write() const { return (judged_as->flags & (kFlagWrite | kFlagMayReplicate)) != 0; }
  // Includes the flags that `judged_as` omits, such as kFlagReadonly.
  uint32_t all_flags() const {
    uint32_t flags = spec->flags | judged_as->flags;
    for (const QueuedCall& call : queued) flags |= call.spec->flags;
    return flags;
  }
  bool AnyHas(uint32_t flag) const { return (all_flags() & flag) != 0; }
  // The size of the request in RESP, with the commands of a transaction.
  uint64_t request_bytes() const {
    uint64_t bytes = SlotStats::WireSize(argv);
    for (const QueuedCall& call : queued) bytes += SlotStats::WireSize(call.argv);
    return bytes;
  }
};

// A placeholder spec with those of `flags` that affect admission. kFlagMayReplicate: the work may turn out to write.
const CommandSpec& JudgedAs(uint32_t flags);

// A copy of a command's arguments that outlives the call.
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

// A single command, copied so that it can run later.
struct KeptWork {
  explicit KeptWork(const ShardWork& from) : words(from.argv), work(from) {
    work.argv = words.args();
    work.first_key = nullptr;
    work.further_keys = {};
  }
  const KeptWords words;
  ShardWork work;
};

// How a reply depends on one shard's log.
struct LogPoint {
  uint32_t shard = 0;
  bool write = false;      // the reply confirms a write; a read that deletes an expired key does not
  bool fenced = false;     // the command ran under write-commit quorum: see TermFence
  storage::Lsn need = 0;   // what the reply must wait for; 0: nothing
  storage::Lsn wrote = 0;  // the end of the record that was appended; 0: none
  bool probes = true;      // false: another point of the same reply proves that the node is still the primary
  bool read_only = false;  // the command could not have written, so quorum-reads applies to it
  bool synced = false;     // the local AOF, if there is one, must also be synced up to `need`
  // The command has changed nothing but what the points of its reply have logged. Only then do the next fields apply.
  bool only_logs = false;
  uint16_t slot = storage::kNoSlot;  // to which a client would be redirected
  storage::Lsn wrote_after = 0;      // with `wrote`, which may be the end of a later record: an LSN before its own end

  // Call when `wrote` is the end of the command's own record.
  void SetOnlyLogs(uint16_t of_slot) {
    only_logs = true;
    slot = of_slot;
    wrote_after = wrote - 1;
  }
};
using LogPoints = absl::InlinedVector<LogPoint, 2>;

enum class WorkResult : uint8_t {
  kRan,      // or, from an admission check: it may run
  kRefused,  // the reply says why
  kNoRoom,   // nothing has happened: try again after EventLoop::NotifyProgress
  kWaits,    // nothing has happened: the command blocks, and runs again when it is woken
};

struct ShardDone {
  WorkResult how;
  RefusalKind refusal = RefusalKind::kNone;  // why the executor has refused it
  LogPoint point = {};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_SHARD_WORK_H_

// The commands that one MIGRATE sends: AUTH, SELECT, a RESTORE for each key, and a wait for the target's copies. Runs
// on a worker's thread.
#ifndef SKEIN_NODE_MIGRATION_DELIVERY_H_
#define SKEIN_NODE_MIGRATION_DELIVERY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/migration/attempts.h"
#include "node/migration/target_link.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/snapshot.h"

namespace skein::node {

// The keys and values of one MIGRATE, with its target and options.
struct Parcel {
  MigrateTarget target;
  std::vector<std::string> credentials;  // the arguments of AUTH; empty: no AUTH
  int64_t db = 0;
  int64_t timeout_ms = 0;
  bool replace = false;
  bool asking = false;  // RESTORE-ASKING instead of RESTORE
  uint16_t slot = 0;
  uint64_t fence = 0;  // of a slot that a governed shard migrates (bus::SlotMove); else 0
  storage::RdbEncoderOptions encoding;
  std::unique_ptr<storage::SnapshotChunk> values;
  // Returns how many replicas of the target must currently have a key before it counts as migrated. Null: none.
  std::function<int64_t()> count_replicas;
};

struct Receipt {
  // For each key, in the parcel's order, whether the target has stored it. Keys without a reply have no entry.
  std::vector<bool> taken;
  std::string error;  // the reply for the client; empty: OK
  bool sent = false;  // a key may have reached the target
};

inline constexpr char kMigrateConnectError[] = "IOERR error or timeout connecting to the client";
inline constexpr char kMigrateWriteError[] = "IOERR error or timeout writing to target instance";
inline constexpr char kMigrateReadError[] = "IOERR error or timeout reading to target instance";

class Delivery {
 public:
  // The arguments must outlive this.
  Delivery(const Parcel& parcel, TargetLink* link, Patience patience, Receipt* receipt)
      : parcel_(parcel), link_(link), patience_(patience), receipt_(receipt) {}

  // Call once. `select`: send SELECT first. An error means that the link is unusable; the target's error replies appear
  // only in the receipt.
  absl::Status Run(bool select);

 private:
  // Sends one command and returns whether the reply is OK.
  bool Ask(const std::vector<std::string_view>& words);
  void Restore(const storage::RdbItem& item);
  // Appends an argument. A large one is written directly, without a copy.
  void AddWord(std::string_view word);
  void Flush();
  bool ReadOk();
  void ReadOutstanding();
  // Returns whether the target's replicas have the keys.
  bool AwaitReplicas();
  // Records the error for the client, unless there is one already.
  void Note(std::string_view error);

  const Parcel& parcel_;
  TargetLink* const link_;
  const Patience patience_;
  Receipt* const receipt_;
  const MigrateAttempt attempt_ = MigrateAttempt::Next(parcel_.fence);
  absl::Status writing_, reading_;
  std::string out_;
  size_t outstanding_ = 0;  // RESTOREs without a reply
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_DELIVERY_H_

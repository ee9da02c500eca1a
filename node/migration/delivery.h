// What one MIGRATE says to its target: AUTH, SELECT, a RESTORE for each key, and WAIT. Runs on a worker's thread.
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
#include "node/migration/target_link.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/snapshot.h"

namespace skein::node {

// Keys with their values, and where they go.
struct Parcel {
  MigrateTarget target;
  std::vector<std::string> credentials;  // the arguments of AUTH; empty: it is not said
  int64_t db = 0;
  int64_t timeout_ms = 0;
  bool replace = false;
  bool asking = false;  // RESTORE-ASKING instead of RESTORE
  storage::RdbEncoderOptions encoding;
  std::unique_ptr<storage::SnapshotChunk> values;
  // How many replicas of the target must have a key before it counts as taken, as of the call. Null: none.
  std::function<int64_t()> count_replicas;
};

struct Receipt {
  // Whether the target has taken a key, in the parcel's order. It ends where the target's replies end.
  std::vector<bool> taken;
  std::string error;  // the reply for the client; empty: OK
};

inline constexpr char kMigrateConnectError[] = "IOERR error or timeout connecting to the client";
inline constexpr char kMigrateWriteError[] = "IOERR error or timeout writing to target instance";
inline constexpr char kMigrateReadError[] = "IOERR error or timeout reading to target instance";

class Delivery {
 public:
  // All of them outlive this.
  Delivery(const Parcel& parcel, TargetLink* link, Patience patience, Receipt* receipt)
      : parcel_(parcel), link_(link), patience_(patience), receipt_(receipt) {}

  // Once. `select`: the link may be in another database. An error means that the link is of no further use; what the
  // target refuses stands in the receipt only.
  absl::Status Run(bool select);

 private:
  // Sends one command and tells whether the target has agreed.
  bool Ask(const std::vector<std::string_view>& words);
  void Restore(const storage::RdbItem& item);
  // A long word is sent from where it is, without a copy.
  void AddWord(std::string_view word);
  void Flush();
  bool ReadOk();
  void ReadOutstanding();
  // Returns whether the target's replicas have the keys.
  bool AwaitReplicas();
  // The client is told of the first error.
  void Note(std::string_view error);

  const Parcel& parcel_;
  TargetLink* const link_;
  const Patience patience_;
  Receipt* const receipt_;
  absl::Status writing_, reading_;
  std::string out_;
  size_t outstanding_ = 0;  // RESTOREs without a reply
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_DELIVERY_H_

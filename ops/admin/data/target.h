// The Skein cluster that `restore` or `import` writes to.
#ifndef SKEIN_OPS_ADMIN_DATA_TARGET_H_
#define SKEIN_OPS_ADMIN_DATA_TARGET_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "ops/admin/base/spooled_bytes.h"
#include "ops/admin/data/primaries.h"
#include "ops/admin/data/target_lock.h"
#include "storage/base/types.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/libraries.h"

namespace skein::admin {

// What a data set needs from the target.
struct Demand {
  std::vector<uint64_t> bytes_by_slot = std::vector<uint64_t>(kSlots);  // an estimate
  uint64_t keys = 0;
  DatabaseSet databases;  // the databases that receive keys
  // The databases that a sharded target keeps in one slot each. Insert a database here before adding its keys.
  DatabaseSet whole;

  void Add(const Key& key, uint64_t bytes);
  uint64_t BytesIn(const Slots& slots) const;
};

// Opens the cluster of an operand HOST:PORT. FailedPrecondition unless all slots are assigned.
absl::StatusOr<Primaries> OpenPrimaries(std::string_view operand, const Arguments& arguments, Side side);
absl::StatusOr<Primaries> OpenPrimaries(Cluster cluster);

class Target {
 public:
  // Returns FailedPrecondition if the server is not Skein.
  static absl::StatusOr<Target> Open(std::string_view operand, const Arguments& arguments);

  // Refreshes the primaries and takes a TargetLock on each, now and at every reconnect. Call it once, before the
  // checks.
  absl::Status Lock(std::string_view command, bool dry_run, Output* output);

  // These fail with FailedPrecondition. `advice` ends the message.
  absl::Status CheckEmpty(std::string_view advice);
  absl::Status CheckDatabases(const Demand& demand);
  // `keeps_data`: the keys are added to those that the target has.
  absl::Status CheckMemory(const Demand& demand, bool keeps_data);
  absl::Status CheckPayload(const Key& key, uint64_t bytes) const;
  // Whether every primary allows RESTORE of this key. Writes nothing, but waits while writes are paused.
  absl::Status CheckMayRestore(const Key& key);

  // Replaces a key by the value in a DUMP payload. Repeating it is harmless.
  static Request Restore(const Key& key, storage::UnixMillis expire_at, std::string_view payload);
  // This overload reads the value from its file while the request is sent. The file must outlive the result.
  static Request Restore(const Key& key, storage::UnixMillis expire_at, const storage::RdbLargeValue& value);
  // This overload reads a spooled payload while the request is sent. `payload` must outlive the result.
  static Request Restore(const Key& key, storage::UnixMillis expire_at, const SpooledBytes& payload);
  // Executes one request for each key. An error names the key.
  absl::Status Write(std::span<const Key> keys, std::span<Request> requests);
  // `policy` as in FUNCTION RESTORE.
  absl::Status LoadLibraries(const storage::Libraries& libraries, std::string_view policy);
  // Waits until the online replicas have everything written so far. Unavailable after `timeout`.
  absl::Status AwaitReplicas(std::chrono::milliseconds timeout);
  // Primaries::TakeChanges. Fails if the target has evicted keys.
  absl::StatusOr<SlotChanges> TakeChanges();

  Primaries& primaries() { return primaries_; }

 private:
  Target(Primaries primaries, uint64_t max_payload) : primaries_(std::move(primaries)), max_payload_(max_payload) {}

  std::unique_ptr<TargetLock> lock_;
  Primaries primaries_;
  uint64_t max_payload_;
};

// The size of the value's DUMP payload.
uint64_t PayloadSize(const storage::RdbLargeValue& value);

// Adds or replaces a library. False if it replaces different code.
bool AddLibrary(std::string_view source, storage::Libraries* libraries);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_TARGET_H_

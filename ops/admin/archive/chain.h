// A chain: a snapshot of one shard of a cluster, and the unbroken changes after it. README.md has the format.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/data/whole_databases.h"
#include "ops/admin/feed/slot_roles.h"
#include "ops/admin/store/store.h"

namespace skein::admin {

using storage::Lsn;
using storage::UnixMillis;

// Opens the archive. Each thread needs its own Store.
using StoreOpener = std::function<absl::StatusOr<std::unique_ptr<Store>>()>;

struct Flush {
  UnixMillis time = 0;
  std::string command;  // "FLUSHALL", "FLUSHDB 3" or "SWAPDB 0 1"
};

// The primary's clock was set between two checkpoints, or a primary with a different clock has taken over.
struct ClockStep {
  UnixMillis before = 0, after = 0;  // the times of the checkpoints before and after the step
  UnixMillis seen = 0;               // the follower's clock at the checkpoint after the step
  size_t flushes = 0;                // the number of the chain's flushes before that checkpoint
  std::vector<Lsn> ends, starts;     // by storage shard, the LSNs of the checkpoints before and after the step

  UnixMillis size() const { return after - before; }
};

// The manifest of a segment. It describes the whole chain up to and including that segment.
struct Chain {
  struct Log {
    Lsn start = 0;
    uint64_t memory = 0;   // the memory used by the keys in this log's snapshot
    std::string position;  // the position from which the feed continues
  };
  // From `segment` on, the record files are named `file`. Each follower uses its own name, so two followers never write
  // the same file.
  struct LogName {
    std::string segment, file;
  };

  std::string name;      // the name of the chain's folder; not in the manifest
  bool damaged = false;  // not in the manifest: a file is missing or damaged, so the chain cannot be continued
  std::string cluster, shard_id;
  uint32_t databases = 0;
  UnixMillis from = 0, until = 0;  // the times of the first and last checkpoint; 0 before the first
  UnixMillis min_rank = 0;         // above the Rank of the shard's previous chain
  std::vector<Log> logs;           // by storage shard
  uint64_t data_files = 0;         // the number of .rdb and .log files in all its segments
  std::vector<LogName> log_names;
  std::vector<RoleChange> roles;
  std::vector<Flush> flushes;
  std::vector<ClockStep> steps;
  std::map<UnixMillis, DatabaseSet> whole;  // the whole databases after each of these times
  // When this process asked for the last checkpoint. It is not in the manifest, so it is empty after a restart.
  std::optional<SteadyTime> asked;

  // Returns DataLoss if the manifest is damaged, and FailedPrecondition if a newer release wrote it.
  static absl::StatusOr<Chain> Parse(std::string_view text);
  std::string Text() const;

  // Orders the chains of a shard as they were written, whatever the clock has done.
  UnixMillis Rank() const { return std::max(from, min_rank); }
  // Removes the effect of the first `era` clock steps from `time`, so that the results ascend along the chain. The
  // overload without arguments converts `until`.
  UnixMillis SegmentTime(UnixMillis time, size_t era) const;
  UnixMillis SegmentTime() const { return SegmentTime(until, steps.size()); }

  // Advances `until` and the positions, and records the flushes since the last checkpoint and a step of the clock.
  // `now` is the follower's time.
  void NoteCheckpoint(const FeedMessage& checkpoint, std::vector<Flush> new_flushes, UnixMillis now);
  // Records the role changes in a kSlotChange message. Call it before `until` and the positions advance.
  void NoteSlots(const FeedMessage& message);
  // Records a flush. A flush that appears in the logs of several storage shards is recorded once.
  void NoteFlush(const Flush& flush);
  // Records that exactly the databases in `now` are whole after the time `after`. Does nothing if the set is unchanged.
  void NoteWhole(UnixMillis after, const DatabaseSet& now);
  DatabaseSet WholeAt(UnixMillis time) const;
  // The name of the segment's .log file, if it has one.
  std::string LogNameIn(const std::string& segment) const;
  // Whether `other`, the manifest of `segment`, belongs to this chain. A manifest written by a follower that has been
  // replaced may not belong to it.
  bool Continues(const Chain& other, const std::string& segment) const {
    return other.LogNameIn(segment) == LogNameIn(segment);
  }
  // The latest role for each slot.
  std::vector<SlotRole> LastRoles() const;
  template <typename F>
  void ForEachSlot(const RoleChange& change, F&& fn) const {
    ForEachSlotOfLog(change.shard, static_cast<uint32_t>(logs.size()), change.ranges, fn);
  }
};

// A manifest lists no more flushes than this.
inline constexpr size_t kMaxFlushes = 2000;
// Flushes of one command on several storage shards are at most this far apart.
inline constexpr UnixMillis kSameFlushMs = 1000;

std::string NewChainName(std::string_view cluster, UnixMillis now);
// Returns the cluster name within a chain's name, or nothing if `name` is not a chain name.
std::optional<std::string> ClusterOfChain(std::string_view name);
// A segment is named after the SegmentTime of the one before it. The first, at 0, has the snapshot.
std::string SegmentName(UnixMillis after);
std::string SnapshotName(uint32_t shard);
// Eight hexadecimal digits.
std::string RandomToken();

// Returns NotFound if the folder has no manifest.
absl::StatusOr<std::string> ReadManifestText(Store& folder);
absl::StatusOr<Chain> ReadSegmentManifest(Store& segment);
// Selects the chains that are checked for missing files. In object storage, the check takes one request per 500
// segments.
enum class Audit : uint8_t {
  kRecent,  // the newest 200,000 segments and each shard's newest chain; of older chains, only the snapshots
  kEveryFile,
};
// The complete chains of one cluster, or of all. A chain ends, with a warning, before a damaged manifest or a missing
// file.
absl::StatusOr<std::vector<Chain>> ReadChains(Store& archive, const std::optional<std::string>& cluster, Output& output,
                                              Audit audit = Audit::kRecent);
absl::Status DeleteChain(Store& archive, const std::string& name);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_CHAIN_H_

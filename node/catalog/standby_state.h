// The cluster's role in a standby link, and what the link has last reported to this node. ops/admin/standby/README.md
// has the rules for changing roles.
#ifndef SKEIN_NODE_CATALOG_STANDBY_STATE_H_
#define SKEIN_NODE_CATALOG_STANDBY_STATE_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "node/api/standby_gate.h"
#include "node/catalog/edits.h"
#include "storage/base/mutex.h"

namespace skein::node {

inline constexpr char kStandbyNeedsSharedState[] =
    "this node belongs to a standby cluster, and would accept writes without the shared state. Keep "
    "cluster-shared-state yes until skein-admin promote has made the cluster writable";

// A user has such a mark once it has been equal to the source's. Only those users are deleted with the source's. The
// value is a digest of the rules that both last had.
inline constexpr std::string_view kFollowedUserPrefix = "standby/followed/";
// Follows a user's name where its mark is listed among the users. No name contains a space.
inline constexpr std::string_view kFollowedUserSuffix = " followed";

struct StandbyRole {
  uint64_t serial = 0;           // counts the changes of the role
  std::string name = "primary";  // or "standby" or "yielding"
  uint64_t generation = 0;
  std::string peer;        // the ID of the other cluster
  uint64_t cancelled = 0;  // the generation of the last switchover to this cluster that was cancelled

  // `words` begin with the five fields above. Returns nothing if they are invalid.
  static std::optional<StandbyRole> Parse(std::span<const std::string_view> words);
  static StandbyRole In(const CatalogEntries& entries);
  StandbyGate gate() const { return {name == "primary" ? 0 : generation, name == "yielding"}; }
  bool operator==(const StandbyRole&) const = default;
};

// Fails unless `role` has the next serial number, or is the present role. Only skein-admin interprets `note`.
CatalogEdit SetStandbyRoleEdit(StandbyRole role, std::string note);
// Wraps `edit` so that it fails unless StandbyGate::generation equals `generation` when the edit runs.
CatalogEdit EditInGeneration(uint64_t generation, CatalogEdit edit);

// Thread-safe. Times are those of CLOCK_MONOTONIC.
class StandbyState {
 public:
  // Other instances of the tool must wait for this long after a link's last report. This only avoids duplicate work.
  static constexpr int64_t kTurnMs = 3000;

  enum class Turn : uint8_t { kAsk, kTake, kLeave, kLinger };
  // The values are the replies to STANDBY REPORT.
  enum class Grant : uint8_t {
    kRefused = 0,  // It is another link's turn, so the report has been ignored.
    kGranted = 1,
    kShared = 2,  // The link from which the turn was taken is still sending its last steps.
  };
  struct Report {
    std::string link;  // identifies one run of the tool
    Turn turn;
    int64_t lag_ms;  // negative while some slots are not followed
    std::string problem;
  };
  struct Status {
    StandbyRole role;
    int64_t lag_ms;     // for how long some of the source's writes may have been missing
    int64_t silent_ms;  // time since the last report or, without one, since this node took the role
    bool reported, linked;
    std::string problem;
  };

  // Returns whether the role has changed.
  bool TakeRole(const CatalogEntries& entries, int64_t now_ms);
  Grant Receive(Report report, int64_t now_ms);

  Status status(int64_t now_ms) const;
  StandbyGate gate() const;
  std::string note() const;
  // The shared users by name, as of the last TakeRole, and a digest of them. A user that has followed another
  // cluster's, and has since been deleted here, has empty rules and is not in the digest. Nor are the marks.
  CatalogEntries users() const;
  uint64_t users_digest() const;

 private:
  mutable storage::Mutex mutex_;
  StandbyRole role_ ABSL_GUARDED_BY(mutex_);
  std::string note_ ABSL_GUARDED_BY(mutex_);
  CatalogEntries users_ ABSL_GUARDED_BY(mutex_);
  uint64_t users_digest_ ABSL_GUARDED_BY(mutex_) = 0;
  Report last_ ABSL_GUARDED_BY(mutex_) = {"", Turn::kLeave, -1, ""};
  // The link from which the turn was taken, until it leaves, and when it last showed that it was working.
  std::string displaced_ ABSL_GUARDED_BY(mutex_);
  int64_t displaced_reported_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t reported_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t complete_ms_ ABSL_GUARDED_BY(mutex_) = 0;  // The standby has all writes from before this time.
};

// The fields of CLUSTER INFO. There are none in a cluster that has never had a role.
std::string StandbyInfoText(const StandbyState::Status& status);

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_STANDBY_STATE_H_

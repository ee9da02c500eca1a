// The base of the changes of role, which are state machines without I/O, threads or clocks: events in, effects out.
//
// An attempt surveys the clusters, and then works through a plan. The driver performs one effect at a time, and answers
// it with an event. The first failure discards the plan, so every attempt starts from what the clusters have stored.
#ifndef SKEIN_OPS_ADMIN_STANDBY_MACHINE_ROLE_MACHINE_H_
#define SKEIN_OPS_ADMIN_STANDBY_MACHINE_ROLE_MACHINE_H_

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "ops/admin/standby/machine/link_time.h"
#include "ops/admin/standby/machine/roles.h"
#include "storage/base/kill_point.h"

namespace skein::admin::role {

// The first and the second operand of the command.
enum class Party : uint8_t { kSource, kTarget };
inline Party Other(Party party) { return party == Party::kSource ? Party::kTarget : Party::kSource; }

struct SiteView {
  std::string name;
  ClusterRole role;
  std::string note = "";   // It has been read after the role, or is empty.
  bool has_point = false;  // The note says what the cluster had received when it was promoted.
};

// The note of a promoted cluster. It lasts as long as the cluster can replace its former source, whereas that source
// loses its own note with its next role.
struct PromotionNote {
  std::string point;  // the text of the resume point
  // The serial number of the role with which a link has stopped the former source. An operator has chosen any later
  // role.
  std::optional<int64_t> stop_serial = std::nullopt;

  static PromotionNote Parse(const std::string& note);
  std::string Text() const;
};

// Whether skein-admin promote has made one cluster writable in place of the other, and nothing has undone that since.
bool Replaces(const SiteView& promoted, const SiteView& former);

// The work of a Task, which it does for its party. A job that "tells" something may answer that it is not met.
enum class Job : uint8_t {
  // For several machines.
  kConfirmRole,        // Fails unless every node has saved the role and obeys it.
  kCheckCanFollow,     // Fails unless the party can hold and follow the data of the other cluster.
  kFinishSavedCopies,  // Completes the partial slots for which this host has a file.
  // For Attachment.
  kCheckEmpty,        // Tells whether all nodes answer, and have no keys.
  kCheckDefinitions,  // Fails if the party has functions or indexes that the other cluster lacks.
  kFollow,            // Runs the link to the party until it fails or is stopped.
  // For Switchover.
  kCheckReady,        // Fails unless the source is whole, the target is complete, and each can follow the other.
  kCompareUsers,      // Fails if applications would notice differences of users or settings.
  kStartLink,         // Starts a link that displaces any other.
  kCatchUp,           // Lets that link reach Goal::kCatchUp.
  kConfirmData,       // Lets it reach Goal::kConfirm.
  kMatchDefinitions,  // Copies the definitions, and tells whether they were equal already.
  kAwaitParts,        // Tells whether no node of the source has a prepared part of a transaction.
  kQueueMarks,        // Queues a step to a random position for each slot of the source.
  kSendMarks,         // Sends those steps, and tells whether all have been confirmed.
  kOpenLogs,          // Begins to read the target's logs at their ends.
  kReadLogs,          // Reads them to their present ends.
  kNoteLogEnds,       // The same, and keeps that cursor.
  kCheckLogEnds,      // Reads on, and tells whether no key has changed since.
  kStoreLogEnds,      // Stores the cursor in the source, and tells whether all slots still had their marks.
  // For Promotion.
  kReadLag,             // Reads how far the standby is behind.
  kReadPoint,           // Answers with the text of the resume point, or fails if slots are incomplete.
  kDisplaceLink,        // Stops any link for the rest of the attempt.
  kCheckCopiesArrived,  // Fails unless the replicas have the slots whose saved copies are on this host.
  // For Rejoining.
  kCreateFile,  // Creates the file for the unsent writes.
  kSaveUnsent,  // Fills it with what the party has after the other cluster's resume point.
  kSaveAll,     // Fills it with all keys of the party.
};

// ---- Effects. Survey is answered by Surveyed, Finish by nothing, and the others by Done.

struct Survey {};
// The cluster refuses it unless the role has the next serial number, or is its present one.
struct SetRole {
  Party party;
  ClusterRole role;
  std::string note;
};
struct Task {
  Job job;
  Party party;
  absl::Status unmet = absl::OkStatus();  // the failure if the job is not met
  // With a pause, a job that is not met is repeated until the deadline.
  std::optional<std::chrono::milliseconds> pause = std::nullopt;
};
struct Pause {
  std::chrono::milliseconds length;
};
// Leaves a finding on the nodes.
struct Report {
  Party party;
  std::string problem;
};
struct Warn {
  std::string text;
};
struct Reach {
  storage::KillPointName point;
};
// The attempt is over. After Unavailable, another one may succeed.
struct Finish {
  absl::Status status;
};
using Effect = std::variant<Survey, SetRole, Task, Pause, Report, Warn, Reach, Finish>;

// ---- Events

struct Begin {};
// After a failure, the views are the last ones that any survey has had.
struct Surveyed {
  absl::Status status;
  std::optional<SiteView> source, target;
};
struct Done {
  absl::Status status = absl::OkStatus();
  bool met = true;
  std::string answer = "";

  static Done Telling(const absl::StatusOr<bool>& met) { return {met.status(), met.value_or(false)}; }
};
using Event = std::variant<Begin, Surveyed, Done>;

class RoleMachine {
 public:
  RoleMachine(const RoleMachine&) = delete;
  RoleMachine& operator=(const RoleMachine&) = delete;
  virtual ~RoleMachine() = default;

  [[nodiscard]] Effect Handle(const Event& event, LinkTime now);
  // When the attempt's waits end.
  LinkTime deadline() const { return deadline_; }

 protected:
  explicit RoleMachine(bool dry_run) : dry_run_(dry_run) {}

  // These two extend the plan, and return the result that the attempt has if the plan succeeds.
  virtual absl::Status Plan(const absl::Status& surveyed) = 0;
  virtual absl::Status Recover(const absl::Status& failure) { return failure; }

  void Add(Effect effect) { plan_.emplace_back(std::move(effect)); }
  // Runs the function when the plan has got so far. It may extend the plan.
  void Then(std::function<void()> function) { plan_.emplace_back(std::move(function)); }
  void Change(Party party, ClusterRole role, std::string note = "");
  void WaitAtMost(std::chrono::seconds limit) { deadline_ = now_ + limit; }

  bool dry_run() const { return dry_run_; }
  bool Has(Party party) const { return planned_[static_cast<size_t>(party)].has_value(); }
  // The cluster as it will be when the plan so far has succeeded.
  const SiteView& View(Party party) const { return *planned_[static_cast<size_t>(party)]; }
  const ClusterRole& RoleOf(Party party) const { return View(party).role; }
  LinkTime now() const { return now_; }
  // That of the last Done.
  const std::string& answer() const { return answer_; }

 private:
  using Views = std::array<std::optional<SiteView>, 2>;

  void On(const Begin& event);
  void On(const Surveyed& event);
  void On(const Done& event);

  const bool dry_run_;
  std::deque<std::variant<Effect, std::function<void()>>> plan_;
  Effect pending_ = Finish{};  // the effect that the next event answers
  absl::Status result_;
  Views known_, planned_;  // `known_` has only the changes that the clusters have confirmed.
  LinkTime now_, deadline_;
  std::string answer_;
};

}  // namespace skein::admin::role

#endif  // SKEIN_OPS_ADMIN_STANDBY_MACHINE_ROLE_MACHINE_H_

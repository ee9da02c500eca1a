#include "ops/admin/standby/machine/role_changes.h"

#include <string>
#include <utility>

#include "fmt/format.h"

namespace skein::admin::role {
namespace {

absl::Status NotEmpty(const SiteView& target) {
  return absl::FailedPreconditionError(
      target.name + " has keys or has been promoted. Check the order of the addresses, or use rejoin --force");
}

}  // namespace

absl::Status CheckIsNoStandby(const std::string& name, const ClusterRole& source) {
  if (source.name != kStandbyRole) return absl::OkStatus();
  return absl::UnavailableError(name + " is itself a standby, and cannot be followed until it accepts writes");
}

absl::Status Attachment::Plan(const absl::Status& surveyed) {
  using enum Party;
  absl::Status changing = absl::UnavailableError("the roles are changing");
  if (!refusal_.ok()) {
    if (!surveyed.ok()) return surveyed;
    if (SumOfSerials() != serials_) return changing;
    return dry_run() ? refusal_ : StopFormerSource();
  }
  // This must not depend on the source, which may have been lost.
  for (const Party party : {kTarget, kSource}) {
    if (!Has(party) || RoleOf(party).name != kStandbyRole || dry_run()) continue;
    Add(Task{Job::kFinishSavedCopies, party});
    break;
  }
  if (!surveyed.ok()) return surveyed;
  standby_ = RoleOf(kSource).Follows(RoleOf(kTarget)) ? kSource : kTarget;
  const SiteView source = View(Other(standby_)), standby = View(standby_);
  // The two clusters are not surveyed at the same moment, so a switchover can make them seem to have the same role.
  if (source.role.Follows(standby.role)) return changing;
  if (!standby.role.Follows(source.role)) {
    serials_ = SumOfSerials();
    if (refusal_ = CheckNewStandby(); !refusal_.ok()) {
      Add(Survey{});
      return refusal_;
    }
    Then([this] { is_vetting_ = true; });
    Add(Task{Job::kCheckEmpty, standby_, NotEmpty(standby)});
    Add(Task{Job::kCheckCanFollow, standby_});
    Add(Task{Job::kCheckDefinitions, standby_});
    Then([this] { is_vetting_ = false; });
    if (!dry_run()) Change(standby_, standby.role.Join(kStandbyRole, source.role));
  }
  if (dry_run()) return absl::OkStatus();
  if (absl::Status chained = CheckIsNoStandby(source.name, source.role); !chained.ok()) {
    Add(Report{standby_, std::string(chained.message())});
    return chained;
  }
  Add(Task{Job::kFollow, standby_});
  return absl::OkStatus();
}

absl::Status Attachment::Recover(const absl::Status& failure) {
  if (std::exchange(is_vetting_, false)) {
    refusal_ = failure;
    Add(Survey{});
  }
  return failure;
}

// For two clusters of which neither follows the other.
absl::Status Attachment::CheckNewStandby() const {
  for (const Party party : {Party::kTarget, Party::kSource}) {
    const SiteView &site = View(party), &other = View(Other(party));
    if (site.role.YieldsTo(other.role))
      return absl::UnavailableError(site.name + " is waiting for skein-admin switchover or rejoin to finish");
    if (!site.role.writable()) {
      return absl::FailedPreconditionError(
          fmt::format("{} is a standby of the cluster {}, but {} is another cluster, {}. A standby can be linked only "
                      "with its own source",
                      site.name, site.role.peer, other.name, other.role.cluster));
    }
  }
  const SiteView &source = View(Party::kSource), &target = View(Party::kTarget);
  if (AreRivals(source.role, target.role)) {
    return absl::FailedPreconditionError(
        fmt::format("both {} and {} accept writes, because one of them has been promoted", source.name, target.name));
  }
  return target.role.serial == 0 ? absl::OkStatus() : NotEmpty(target);
}

// Stops the writes of a source that has been replaced by a promotion, and tells both clusters. The result is then
// Unavailable, so that the link repeats this until skein-admin rejoin has run.
absl::Status Attachment::StopFormerSource() {
  using enum Party;
  const bool are_rivals = AreRivals(RoleOf(kSource), RoleOf(kTarget));
  std::string problem;
  std::optional<Party> successor;
  for (const Party party : {kSource, kTarget}) {
    const SiteView promoted = View(party), former = View(Other(party));
    if (!(are_rivals || former.role.YieldsTo(promoted.role)) || !Replaces(promoted, former)) continue;
    if (are_rivals) Change(Other(party), former.role.Join(kYieldingRole, promoted.role));
    successor = party;
    problem = fmt::format("{0} has been promoted, so {1} refuses writes, but may have some that {0} lacks",
                          promoted.name, former.name);
    break;
  }
  if (problem.empty() && !are_rivals) return refusal_;
  if (problem.empty())
    problem =
        fmt::format("both {} and {} have been promoted, and accept writes", View(kSource).name, View(kTarget).name);
  for (const Party party : {kSource, kTarget}) Add(Report{party, problem});
  // This comes last, because the promoted cluster may lack the majority that it needs. Every attempt makes up for it.
  if (successor) {
    PromotionNote note = PromotionNote::Parse(View(*successor).note);
    const int64_t serial = RoleOf(Other(*successor)).serial;
    if (std::exchange(note.stop_serial, serial) != serial)
      Change(*successor, RoleOf(*successor).Become(kPrimaryRole), note.Text());
  }
  return absl::UnavailableError(problem + "; waiting for skein-admin rejoin");
}

absl::Status Promotion::Plan(const absl::Status& surveyed) {
  using enum Party;
  if (!surveyed.ok()) return surveyed;
  const SiteView site = View(kTarget);
  if (site.role.serial == 0) return absl::FailedPreconditionError(site.name + " is not a standby");
  if (site.role.writable()) {
    point_ = PromotionNote::Parse(site.note).point;
    if (!site.has_point) {
      Add(
          Warn{"warning: this cluster already accepts writes, so nothing changes. If a link stops it because its "
               "standby has been promoted, run promote again then."});
    }
    return absl::OkStatus();
  }
  if (site.role.name == kYieldingRole) {
    Add(Warn{"warning: this cluster has all its own writes, but none that the other cluster has accepted since."});
    if (!dry_run()) Change(kTarget, site.role.Become(kPrimaryRole));
    return absl::OkStatus();
  }
  Add(Task{Job::kReadLag, kTarget});
  if (!dry_run()) Add(Task{Job::kFinishSavedCopies, kTarget});
  // A link that is replacing a slot may have the only complete copy, so it is stopped only after this check.
  ReadPoint();
  if (dry_run()) return absl::OkStatus();
  Add(Task{Job::kDisplaceLink, kTarget});
  ReadPoint();
  if (!accepts_incomplete_) Add(Task{Job::kCheckCopiesArrived, kTarget});
  Then([this] { Change(kTarget, RoleOf(kTarget).Become(kPrimaryRole), point_); });
  return absl::OkStatus();
}

void Promotion::ReadPoint() {
  Add(Task{Job::kReadPoint, Party::kTarget});
  Then([this] { point_ = answer(); });
}

absl::Status Rejoining::Plan(const absl::Status& surveyed) {
  using enum Party;
  if (!surveyed.ok()) return surveyed;
  const SiteView source = View(kSource), former = View(kTarget);
  if (former.role.Follows(source.role)) return absl::OkStatus();
  if (!source.role.writable())
    return absl::FailedPreconditionError(source.name + " does not accept writes; name the promoted cluster first");
  const bool has_point = Replaces(source, former);
  if (!has_point && !force_) {
    return absl::FailedPreconditionError(
        fmt::format("{0} was not promoted in place of {1}, or has switched over since. Name the promoted cluster "
                    "first, or add --force to replace the data of {1} anyway",
                    source.name, former.name));
  }
  Add(Task{Job::kCheckCanFollow, kTarget});
  if (dry_run()) return absl::OkStatus();
  if (former.role.serial != saved_serial_) {
    // The file is created before the cluster stops accepting writes.
    Add(Task{Job::kCreateFile, kTarget});
    if (!former.role.YieldsTo(source.role)) Change(kTarget, former.role.Join(kYieldingRole, source.role));
    Add(Task{Job::kConfirmRole, kTarget});
    Add(Task{has_point ? Job::kSaveUnsent : Job::kSaveAll, kTarget});
    Then([this, serial = RoleOf(kTarget).serial] { saved_serial_ = serial; });
  }
  // The new generation voids any positions from an unfinished switchover.
  Change(kTarget, RoleOf(kTarget).Join(kStandbyRole, source.role));
  return absl::OkStatus();
}

}  // namespace skein::admin::role

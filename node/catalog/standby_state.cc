#include "node/catalog/standby_state.h"

#include <memory>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "glog/logging.h"
#include "node/acl/digest.h"
#include "node/config/text.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

constexpr char kStandbyRoleKey[] = "standby/role", kStandbyNoteKey[] = "standby/note";

}  // namespace

std::optional<StandbyRole> StandbyRole::Parse(std::span<const std::string_view> words) {
  constexpr size_t kMaxPeerBytes = 64;
  int64_t serial = 0, generation = 0, cancelled = 0;
  if (words.size() < 5 || !ParseInt64(words[0], &serial) || !ParseInt64(words[2], &generation) ||
      !ParseInt64(words[4], &cancelled) || serial < 1 || generation < 1 || cancelled < 0) {
    return std::nullopt;
  }
  const std::string_view name = words[1], peer = words[3];
  if (name != "primary" && name != "standby" && name != "yielding") return std::nullopt;
  if (peer.empty() || peer.size() > kMaxPeerBytes || peer.find_first_not_of("0123456789abcdef") != peer.npos)
    return std::nullopt;
  return StandbyRole{static_cast<uint64_t>(serial), std::string(name), static_cast<uint64_t>(generation),
                     std::string(peer), static_cast<uint64_t>(cancelled)};
}

StandbyRole StandbyRole::In(const CatalogEntries& entries) {
  const auto found = entries.find(kStandbyRoleKey);
  if (found == entries.end()) return {};
  const std::vector<std::string> words = SplitBlanks(*found->second);
  // A role of a later release must not make this node accept writes.
  return Parse(std::vector<std::string_view>(words.begin(), words.end()))
      .value_or(StandbyRole{1, "yielding", 1, "", 0});
}

CatalogEdit SetStandbyRoleEdit(StandbyRole role, std::string note) {
  return [role = std::move(role), note = std::move(note)](const CatalogEntries& entries,
                                                          bool) -> absl::StatusOr<CatalogEntries> {
    const StandbyRole present = StandbyRole::In(entries);
    CatalogEntries changes;
    if (present == role) return changes;
    if (present.serial + 1 != role.serial) return absl::UnavailableError("the cluster's role has changed meanwhile");
    PutEntry("", kStandbyRoleKey,
             fmt::format("{} {} {} {} {}", role.serial, role.name, role.generation, role.peer, role.cancelled),
             &changes);
    PutEntry("", kStandbyNoteKey, note, &changes);
    return changes;
  };
}

CatalogEdit EditInGeneration(uint64_t generation, CatalogEdit edit) {
  return [generation, edit = std::move(edit)](const CatalogEntries& entries,
                                              bool repeated) -> absl::StatusOr<CatalogEntries> {
    if (StandbyRole::In(entries).gate().generation == generation) return edit(entries, repeated);
    return absl::UnavailableError("the cluster's role has changed meanwhile");
  };
}

bool StandbyState::TakeRole(const CatalogEntries& entries, int64_t now_ms) {
  const StandbyRole role = StandbyRole::In(entries);
  CatalogEntries users = WithPrefix(entries, kUserPrefix);
  static const auto* const no_rules = new auto(std::make_shared<const std::string>());
  for (const auto& [name, mark] : WithPrefix(entries, kFollowedUserPrefix)) {
    users.try_emplace(name, *no_rules);
    users.emplace(Cat(name, kFollowedUserSuffix), mark);
  }
  const storage::MutexLock lock(&mutex_);
  if (users != users_) {
    users_ = std::move(users);
    users_digest_ = 0;
    for (const auto& [name, rules] : users_) {
      if (!rules->empty() && !name.ends_with(kFollowedUserSuffix)) users_digest_ += Digest64(Cat(name, " ", *rules));
    }
  }
  if (role == role_) return false;
  LOG(INFO) << "the role of this cluster is now " << role.name << ", in generation " << role.generation;
  if (role.gate() != role_.gate()) {
    last_ = {"", Turn::kLeave, -1, ""};
    reported_ms_ = complete_ms_ = now_ms;
  }
  role_ = role;
  const auto note = entries.find(kStandbyNoteKey);
  note_ = note != entries.end() ? *note->second : "";
  return true;
}

StandbyState::Grant StandbyState::Receive(Report report, int64_t now_ms) {
  const storage::MutexLock lock(&mutex_);
  const bool taken = last_.turn != Turn::kLeave && last_.link != report.link && now_ms - reported_ms_ < kTurnMs;
  if (report.link == displaced_) {
    if (report.turn == Turn::kLinger) displaced_reported_ms_ = now_ms;
    if (report.turn == Turn::kLeave || !taken) displaced_.clear();
  }
  if (taken && report.turn != Turn::kTake) return Grant::kRefused;
  if (taken) {
    displaced_ = last_.link;
    displaced_reported_ms_ = reported_ms_;
  }
  if (report.lag_ms >= 0) complete_ms_ = now_ms - report.lag_ms;
  reported_ms_ = now_ms;
  last_ = std::move(report);
  return !displaced_.empty() && now_ms - displaced_reported_ms_ < kTurnMs ? Grant::kShared : Grant::kGranted;
}

StandbyState::Status StandbyState::status(int64_t now_ms) const {
  const storage::MutexLock lock(&mutex_);
  const int64_t silent_ms = now_ms - reported_ms_;
  const bool linked = last_.turn != Turn::kLeave && silent_ms < kTurnMs && last_.lag_ms >= 0;
  return {role_, linked ? last_.lag_ms : now_ms - complete_ms_, silent_ms, !last_.link.empty(), linked, last_.problem};
}

StandbyGate StandbyState::gate() const {
  const storage::MutexLock lock(&mutex_);
  return role_.gate();
}

std::string StandbyState::note() const {
  const storage::MutexLock lock(&mutex_);
  return note_;
}

CatalogEntries StandbyState::users() const {
  const storage::MutexLock lock(&mutex_);
  return users_;
}

uint64_t StandbyState::users_digest() const {
  const storage::MutexLock lock(&mutex_);
  return users_digest_;
}

std::string StandbyInfoText(const StandbyState::Status& status) {
  const StandbyRole& role = status.role;
  if (role.serial == 0) return "";
  std::string text = fmt::format("cluster_standby_role:{}\r\ncluster_standby_peer:{}\r\n", role.name, role.peer);
  if (role.name != "standby") return text;
  return text + fmt::format("cluster_standby_following:{:d}\r\ncluster_standby_lag_ms:{}\r\n",
                            status.linked && status.problem.empty(), status.lag_ms);
}

}  // namespace skein::node

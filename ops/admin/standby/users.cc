#include "ops/admin/standby/users.h"

#include <algorithm>
#include <map>
#include <set>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

using RulesByUser = std::map<std::string, std::string>;

absl::StatusOr<RulesByUser> ReadUsersOf(Site& site, const Address& node) {
  ASSIGN_OR_RETURN(const Reply reply, site.cluster().Call(node, {"STANDBY", "USERS"}));
  RulesByUser users;
  for (size_t i = 0; i + 1 < reply.elements.size(); i += 2) users[reply.At(i).text] = reply.At(i + 1).text;
  return users;
}

absl::Status SendUsers(Site& source, const Address& from, Site& standby, const Address& to) {
  ASSIGN_OR_RETURN(const RulesByUser users, ReadUsersOf(source, from));
  const std::string generation = std::to_string(standby.role().generation);
  Words command = {"STANDBY", "SETUSERS", generation};
  for (const auto& [name, rules] : users) command.insert(command.end(), {name, rules});
  return standby.cluster().Call(to, command).status();
}

bool IsRefusalOfUsers(const absl::Status& status) {
  return ErrorOf(status) == ServerError::kDenied || ErrorOf(status) == ServerError::kRejected;
}

// A node of release 0.5.0 reports neither users nor settings.
bool ReportsUsers(const SiteSurvey::Answer& answer) { return !InfoField(answer.text, "users").empty(); }

// The default user exists even without rules.
bool IsDeleted(const std::string& name, const std::string& rules) { return rules.empty() && name != "default"; }

bool IsEnabled(const std::string& name, const std::string& rules) {
  return !IsDeleted(name, rules) && std::ranges::count(Split(rules, " "), "off") == 0;
}

std::set<std::string> ValuesOf(const SiteSurvey& survey, const char* directive) {
  std::set<std::string> values;
  for (const SiteSurvey::Answer& answer : survey.answers) values.insert(Quote(InfoField(answer.text, directive)));
  return values;
}

}  // namespace

absl::Status UserFollower::Step(Site& source, Site& standby) {
  ASSIGN_OR_RETURN(const SiteSurvey::Answer from, source.AskFirstPrimary());
  ASSIGN_OR_RETURN(const SiteSurvey::Answer to, standby.AskFirstPrimary());
  const std::string digests = InfoField(from.text, "users") + " " + InfoField(to.text, "users");
  if (digests == digests_ || !ReportsUsers(from) || !ReportsUsers(to)) return absl::OkStatus();
  const absl::Status sent = SendUsers(source, from.address, standby, to.address);
  // Equal users are only marked as followed, which can wait until the standby has a majority again.
  if (absl::IsUnavailable(sent) && InfoField(from.text, "users") == InfoField(to.text, "users"))
    return absl::OkStatus();
  if (!IsRefusalOfUsers(sent)) RETURN_IF_ERROR(sent);
  if (!sent.ok()) {
    output_->Warn("warning: the standby does not follow the users of the source: " + Message(sent) +
                  ". The link needs +acl|list and +acl|setuser for that; --keep-users turns it off");
  }
  digests_ = digests;
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> DifferencesOfUsers(Site& source, Site& standby) {
  ASSIGN_OR_RETURN(const SiteSurvey::Answer from, source.AskFirstPrimary());
  ASSIGN_OR_RETURN(const SiteSurvey::Answer to, standby.AskFirstPrimary());
  std::vector<std::string> differences;
  if (!ReportsUsers(from) || !ReportsUsers(to) || InfoField(from.text, "users") == InfoField(to.text, "users"))
    return differences;
  absl::StatusOr<RulesByUser> ours = ReadUsersOf(source, from.address), theirs = ReadUsersOf(standby, to.address);
  for (const absl::Status& status : {ours.status(), theirs.status()}) {
    if (IsRefusalOfUsers(status)) return std::vector{"the users differ, but cannot be listed: " + Message(status)};
    RETURN_IF_ERROR(status);
  }
  // The default user exists even without an entry.
  ours->try_emplace("default");
  theirs->try_emplace("default");
  for (const auto& [name, rules] : *ours) {
    const std::vector<std::string_view> words = Split(rules, " ");
    if (name.find(' ') != name.npos) continue;  // It is a mark of a user that has followed another cluster's.
    // A link has a login of its own for each cluster.
    if (std::ranges::count(words, "+standby") != 0) continue;
    const auto other = theirs->find(name);
    if (!IsEnabled(name, rules)) {
      if (other != theirs->end() && IsEnabled(name, other->second)) {
        differences.push_back(
            fmt::format("the user {} has been deleted or disabled, but can log in to {}", Quote(name), standby.name()));
      }
      continue;
    }
    if (other == theirs->end() || IsDeleted(name, other->second)) {
      differences.push_back(fmt::format("the user {} does not exist in {}", Quote(name), standby.name()));
    } else if (other->second != rules) {
      differences.push_back(fmt::format("the user {} has other passwords or rules in {}", Quote(name), standby.name()));
    }
  }
  return differences;
}

std::vector<std::string> DifferencesOfSettings(const SiteSurvey& source, const SiteSurvey& standby) {
  std::vector<std::string> differences;
  if (!std::ranges::all_of(source.answers, ReportsUsers) || !std::ranges::all_of(standby.answers, ReportsUsers))
    return differences;
  for (const char* const name : {"maxmemory-policy", "notify-keyspace-events", "write-commit"}) {
    const std::set<std::string> ours = ValuesOf(source, name), theirs = ValuesOf(standby, name);
    if (std::ranges::includes(ours, theirs)) continue;
    differences.push_back(fmt::format("{} is {} in the source, but {} in the standby", name, fmt::join(ours, " or "),
                                      fmt::join(theirs, " or ")));
  }
  for (const char* const name : {"client-query-buffer-limit", "maxclients", "proto-max-bulk-len"}) {
    if (standby.Least(name) >= source.Least(name)) continue;
    differences.push_back(fmt::format("{} is {} in the source, but only {} in the standby", name, source.Least(name),
                                      standby.Least(name)));
  }
  return differences;
}

}  // namespace skein::admin

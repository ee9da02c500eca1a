// The subcommands of STANDBY with which a standby follows the users of its source.
#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "node/acl/access_control.h"
#include "node/acl/digest.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/server/shared_change.h"
#include "node/commands/standby/standby.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

// Makes the standby's users those of the source, except where that could lock out its operators, link or replicas.
struct FollowUsersEdit {
  CatalogEntries wanted;       // as StandbyState::users() of the source
  std::set<std::string> kept;  // These users never follow.
  const CommandSpec* command;  // STANDBY SETUSERS
  CommandTable commands;

  bool IsAdministrator(const std::string& name, const std::string& rules) const {
    const std::string_view argv[] = {"standby", "setusers", "1"};
    const absl::StatusOr<UserRules> user = ParseSharedUser(name, rules, commands);
    return user.ok() && std::ranges::any_of(user->selectors, [&](const Selector& selector) {
             return !selector.Check(*command, argv, 0);
           });
  }

  absl::StatusOr<CatalogEntries> operator()(const CatalogEntries& entries, bool /*repeated*/) const {
    const CatalogEntries present = WithPrefix(entries, kUserPrefix),
                         followed = WithPrefix(entries, kFollowedUserPrefix);
    CatalogEntries changes;
    const auto remove = [&](const std::string& name) {
      if (followed.contains(name)) changes[Cat(kFollowedUserPrefix, name)] = nullptr;
      if (present.contains(name)) changes[Cat(kUserPrefix, name)] = nullptr;
    };
    // If the source has been this cluster's standby, it has the mark instead.
    const auto was_equal = [&](const std::string& name) {
      const auto own = present.find(name), mark = wanted.find(Cat(name, kFollowedUserSuffix));
      return followed.contains(name) ||
             (own != present.end() && mark != wanted.end() && *mark->second == Cat(Digest64(*own->second)));
    };
    for (const auto& [name, rules] : wanted) {
      if (kept.contains(name) || name.ends_with(kFollowedUserSuffix)) continue;
      if (rules->empty()) {
        if (was_equal(name)) remove(name);
        continue;
      }
      const absl::StatusOr<UserRules> user = ParseSharedUser(name, *rules, commands);
      if (!user.ok()) return VerbatimRefusal(Cat("ERR The user ", name, " is invalid: ", TextOf(user.status())));
      const std::string described = user->Describe();
      const auto own = present.find(name);
      if (own == present.end() || *own->second != described) {
        if (own != present.end() && !was_equal(name) && IsAdministrator(name, *own->second)) continue;
        PutEntry(kUserPrefix, name, described, &changes);
      }
      const std::string digest = Cat(Digest64(described));
      if (const auto mark = followed.find(name); mark == followed.end() || *mark->second != digest)
        PutEntry(kFollowedUserPrefix, name, digest, &changes);
    }
    for (const auto& [name, mark] : followed) {
      if (!wanted.contains(name) && !kept.contains(name)) remove(name);
    }
    return changes;
  }
};

}  // namespace

void StandbyUsers(Call& call) {
  if (!CanHaveStandbyRole(call) || !MayAlsoRun(call, {"acl", "list"})) return;
  const CatalogEntries users = call.node->catalog()->standby().users();
  call.reply->Map(users.size());
  for (const auto& [name, rules] : users) {
    call.reply->Bulk(name);
    call.reply->Bulk(*rules);
  }
}

void StandbySetUsers(Call& call) {
  if (!IsStandbyOfRequest(call) || !MayAlsoRun(call, {"acl", "setuser", ""})) return;
  const Args words = call.argv.subspan(3);
  if (words.size() % 2 != 0) return call.reply->SyntaxError();
  FollowUsersEdit edit{{},
                       {std::string(kDefaultUser), call.session->state().account->name(), call.config->masteruser},
                       call.spec,
                       call.node->acl()->environment().commands};
  for (size_t i = 0; i < words.size(); i += 2) PutEntry("", words[i], std::string(words[i + 1]), &edit.wanted);
  ChangeSharedState(call, EditInGeneration(std::stoull(std::string(call.argv[2])), std::move(edit)));
}

}  // namespace skein::node

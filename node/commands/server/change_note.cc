#include "node/commands/server/change_note.h"

#include <cstddef>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "bus/runtime/bus.h"
#include "bus/timeline/service.h"
#include "node/acl/access_control.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/config/directives.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

constexpr size_t kNotedItems = 8, kNotedWordBytes = 64;

// Empty without items.
std::string NotedAction(std::string_view verb, std::vector<std::string> items) {
  if (items.empty()) return "";
  const size_t count = items.size();
  if (count > kNotedItems) items.resize(kNotedItems);
  return Cat(verb, " ", absl::StrJoin(items, ", "),
             count > kNotedItems ? Cat(" and ", count - kNotedItems, " more") : "");
}

std::string NotedUser(std::string_view name) {
  // ACL SETUSER takes a password rule for the name if the name was left out.
  return name.find_first_of("><#!") == 0 ? "(redacted)" : std::string(name.substr(0, kNotedWordBytes));
}

bool HasPublicValue(const Directive& directive) {
  using Type = Directive::Type;
  return !directive.Is(Directive::kSensitive) && (directive.type == Type::kBool || directive.type == Type::kInteger ||
                                                  directive.type == Type::kMemory || directive.type == Type::kEnum);
}

ChangeNote MakeChangeNote(const Call& call, bool of_users, ChangeScope scope, std::string action) {
  bus::timeline::Service* const timeline = call.node->bus() == nullptr ? nullptr : call.node->bus()->timeline();
  if (timeline == nullptr || call.session == nullptr || action.empty()) return [] {};
  const ClientState& client = call.session->state();
  bus::timeline::ClientChange change{.of_users = of_users,
                                     .shared = scope == ChangeScope::kCluster,
                                     .user = NotedUser(client.account->name()),
                                     .address = client.addr.substr(0, client.addr.rfind(':')),
                                     .action = std::move(action)};
  return [timeline, change = std::move(change)] { timeline->Record(change); };
}

}  // namespace

ChangeNote NoteStandbyRole(const Call& call, std::string_view role) {
  return MakeChangeNote(call, /*of_users=*/false, ChangeScope::kCluster, Cat("set the cluster's role to ", role));
}

ChangeNote NoteSettings(const Call& call, ChangeScope scope, Args words) {
  std::vector<std::string> items;
  for (size_t i = 0; i + 1 < words.size(); i += 2) {
    const Directive* const directive = FindDirective(words[i]);
    if (directive == nullptr) continue;
    items.emplace_back(directive->name);
    if (HasPublicValue(*directive)) Append(&items.back(), " to ", words[i + 1].substr(0, kNotedWordBytes));
  }
  return MakeChangeNote(call, /*of_users=*/false, scope, NotedAction("set", std::move(items)));
}

ChangeNote NoteUnsharedSettings(const Call& call, Args names) {
  std::vector<std::string> items;
  for (const std::string_view name : names) {
    if (const Directive* const directive = FindDirective(name)) items.emplace_back(directive->name);
  }
  return MakeChangeNote(call, /*of_users=*/false, ChangeScope::kCluster,
                        NotedAction("stopped sharing", std::move(items)));
}

ChangeNote NoteSetUser(const Call& call, ChangeScope scope, std::string_view name) {
  return NoteUsers(call, scope,
                   (call.node->acl()->Find(name) == nullptr ? "created user " : "changed user ") + NotedUser(name));
}

ChangeNote NoteDeletedUsers(const Call& call, ChangeScope scope, Args names) {
  std::vector<std::string> items;
  for (const std::string_view name : names) {
    if (call.node->acl()->Find(name) != nullptr) items.push_back(NotedUser(name));
  }
  const char* const verb = items.size() == 1 ? "deleted user" : "deleted users";
  return NoteUsers(call, scope, NotedAction(verb, std::move(items)));
}

ChangeNote NoteUsers(const Call& call, ChangeScope scope, std::string action) {
  return MakeChangeNote(call, /*of_users=*/true, scope, std::move(action));
}

}  // namespace skein::node

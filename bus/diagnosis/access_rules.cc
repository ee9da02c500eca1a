#include "bus/diagnosis/access_rules.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus {
namespace {

using UserRules = proto::AccessRules::User;

// `known`: the source's user of the same name, or null.
const char* WhyUserIsWeaker(const UserRules& user, const UserRules* known) {
  if (!user.reaches_data()) return nullptr;
  if (known == nullptr) return "does not exist on the source";
  if (!known->enabled()) return "is disabled on the source";
  if (!known->nopass()) {
    if (user.nopass()) return "needs no password";
    const std::set<uint64_t> accepted(known->passwords().begin(), known->passwords().end());
    if (!std::ranges::all_of(user.passwords(), [&](uint64_t password) { return accepted.contains(password); })) {
      return "accepts a password that the source refuses";
    }
  }
  return known->unrestricted() || known->permissions() == user.permissions() ? nullptr : "has other permissions";
}

bool IsOpenToAll(const proto::AccessRules& rules) {
  return rules.user_size() != 0 && rules.user(0).name() == "default" && rules.user(0).enabled() &&
         rules.user(0).nopass() && rules.user(0).unrestricted();
}

}  // namespace

std::string WhyWeaker(const proto::NodeStatus& target, const proto::NodeStatus& source) {
  if (source.shared_state().active() && target.has_shared_state() && !target.shared_state().active()) {
    return "it has not received the shared users yet";
  }
  const proto::AccessRules &own = target.access(), &other = source.access();
  if (own.data_users() == other.data_users() || IsOpenToAll(other)) return "";
  std::map<std::string, const UserRules*> known;
  for (const UserRules& user : other.user()) known[user.name()] = &user;
  for (const UserRules& user : own.user()) {
    const UserRules* const same_name = known[user.name()];
    if (same_name == nullptr && other.incomplete()) continue;
    if (const char* const why = WhyUserIsWeaker(user, same_name)) {
      return diagnosis::IsPlainWord(user.name()) ? absl::StrCat("its user '", user.name(), "' ", why)
                                                 : absl::StrCat("one of its users ", why);
    }
  }
  return own.incomplete() || other.incomplete() ? "its users differ, and are too many to compare one by one" : "";
}

}  // namespace skein::bus

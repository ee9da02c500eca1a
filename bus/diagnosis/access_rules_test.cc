#include "bus/diagnosis/access_rules.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace skein::bus {
namespace {

struct Login {
  std::string name;
  std::vector<uint64_t> passwords = {};  // none: nopass
  uint64_t permissions = 0;              // 0: unrestricted
  bool enabled = true, uses_keys = true;
};

proto::NodeStatus WithLogins(const std::vector<Login>& logins) {
  proto::NodeStatus status;
  for (const Login& login : logins) {
    proto::AccessRules::User* const user = status.mutable_access()->add_user();
    user->set_name(login.name);
    user->set_enabled(login.enabled);
    user->set_nopass(login.passwords.empty());
    for (const uint64_t password : login.passwords) user->add_passwords(password);
    user->set_permissions(login.permissions);
    user->set_unrestricted(login.permissions == 0);
    user->set_reaches_data(login.enabled && login.uses_keys);
  }
  status.mutable_access()->set_data_users(std::hash<std::string>()(status.SerializeAsString()));
  return status;
}

TEST(AccessRules, AnyFurtherWayInIsWeaker) {
  const auto source = WithLogins({{"default", {1}}, {"app", {2}, 7}, {"old", {3}, 7, false}});
  const auto why = [&](const std::vector<Login>& logins) { return WhyWeaker(WithLogins(logins), source); };
  EXPECT_EQ(why({{"default"}}), "its user 'default' needs no password");
  EXPECT_EQ(why({{"default", {1, 9}}}), "its user 'default' accepts a password that the source refuses");
  EXPECT_EQ(why({{"default", {1}}, {"app", {2}, 8}}), "its user 'app' has other permissions");
  EXPECT_EQ(why({{"default", {1}}, {"old", {3}, 7}}), "its user 'old' is disabled on the source");
  EXPECT_EQ(why({{"default", {1}}, {"a\nb", {3}}}), "one of its users does not exist on the source");
}

TEST(AccessRules, EqualOrStricterRulesAreNotWeaker) {
  const auto source = WithLogins({{"default", {1, 2}}, {"app", {3}, 7}});
  EXPECT_EQ(WhyWeaker(source, source), "");
  EXPECT_EQ(WhyWeaker(WithLogins({{"default", {2}, 5}}), source), "");
  EXPECT_EQ(WhyWeaker(WithLogins({{"default", {}, 0, false}, {"monitor", {4}, 6, true, false}}), source), "");
  EXPECT_EQ(WhyWeaker(source, WithLogins({{"default"}})), "");
}

TEST(AccessRules, UnlistedUsersMustBeEqual) {
  auto source = WithLogins({{"default", {1}}});
  source.mutable_access()->set_incomplete(true);
  auto target = source;
  EXPECT_EQ(WhyWeaker(target, source), "");
  target.mutable_access()->set_data_users(1);
  EXPECT_NE(WhyWeaker(target, source), "");
}

}  // namespace
}  // namespace skein::bus

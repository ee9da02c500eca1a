#include "ops/admin/redaction.h"

#include <gtest/gtest.h>

#include "node/config/directives.h"

namespace skein::admin {
namespace {

TEST(Redaction, AgreesWithTheNodeOnWhichDirectivesAreSecret) {
  for (const node::Directive& directive : node::Directives()) {
    for (const std::string_view name : {directive.name, directive.alias}) {
      if (name.empty()) continue;
      EXPECT_EQ(IsSecretDirective(name), directive.Is(node::Directive::kSensitive)) << name;
    }
  }
}

TEST(Redaction, ShowsWhichPasswordsAreEqual) {
  SecretLabels labels;
  EXPECT_EQ(RedactAclRules("on #aa #bb ~#x +get", &labels), "on #(secret 1) #(secret 2) ~#x +get");
  EXPECT_EQ(RedactAclRules("on #bb #aa ~#x +get", &labels), "on #(secret 1) #(secret 2) ~#x +get");
  EXPECT_EQ(RedactAclRules("on #cc", &labels), "on #(secret 3)");
}

TEST(Redaction, RemovesPasswordsFromErrors) {
  EXPECT_EQ(RedactAclError("modifier '<it': s': No such password"), "modifier '(redacted)': No such password");
  EXPECT_EQ(RedactAclError("modifier '(~a >hidden)': Syntax error"), "modifier '(redacted)': Syntax error");
  EXPECT_EQ(RedactAclError("starting at '(>hidden'."), "starting at '(redacted)");
  EXPECT_EQ(RedactAclError("modifier '+gte': Unknown command"), "modifier '+gte': Unknown command");
}

}  // namespace
}  // namespace skein::admin

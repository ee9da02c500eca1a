// confine_test.cc checks that the commands agree with their key specs.
#include "node/api/key_reach.h"

#include <gtest/gtest.h>

#include "node/commands/table.h"

namespace skein::node {
namespace {

TEST(KeyReach, CommandsOnKeysUseOnlyThose) {
  for (const char* name : {"get", "set", "del", "msetex", "copy", "move", "blpop", "zunionstore", "georadius", "xread",
                           "xreadgroup", "pfadd", "object|freq", "json.mset"}) {
    const CommandSpec* const spec = FindCommandByName(name);
    ASSERT_NE(spec, nullptr) << name;
    EXPECT_TRUE(UsesOnlyItsKeys(*spec)) << name;
  }
}

TEST(KeyReach, OtherCommandsReachFurther) {
  for (const char* name : {"sort", "sort_ro", "restore", "restore-asking", "keys", "scan", "dbsize", "object"}) {
    const CommandSpec* const spec = FindCommandByName(name);
    ASSERT_NE(spec, nullptr) << name;
    EXPECT_FALSE(UsesOnlyItsKeys(*spec)) << name;
  }
}

TEST(KeyReach, ScriptsAndCursorsReachFurther) {
  static constexpr KeySpec kCursor[] = {{.flags = KeySpec::kNotKey}};
  CommandSpec script = *FindCommandByName("get"), scan = script;
  script.acl = kAclScripting;
  scan.keys = kCursor;
  EXPECT_FALSE(UsesOnlyItsKeys(script));
  EXPECT_FALSE(UsesOnlyItsKeys(scan));
}

}  // namespace
}  // namespace skein::node

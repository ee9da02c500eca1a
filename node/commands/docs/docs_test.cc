// The documentation and the whole command table, each against the other.
#include "node/commands/docs/docs.h"

#include <set>
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "node/api/command.h"
#include "node/api/command_words.h"
#include "node/commands/table.h"

namespace skein::node {
namespace {

// Documented before they are there. Whoever adds one of these commands takes its name from here.
const std::set<std::string_view> kToCome = {};

void ExpectWhole(const CommandSpec& spec) {
  const std::string name = FullName(spec);
  const CommandDoc* doc = FindCommandDoc(name);
  ASSERT_NE(doc, nullptr) << name << " needs an entry in node/commands/docs/";
  for (const std::string_view text : {doc->group, doc->since, std::string_view(doc->summary)}) {
    EXPECT_FALSE(text.empty()) << name;
  }
  for (const ArgDoc& arg : doc->arguments) {
    EXPECT_LT(arg.key_spec_index, static_cast<int>(spec.keys.size())) << name << ": " << arg.name;
  }
}

TEST(Docs, EveryCommandHasSome) {
  for (const CommandSpec* spec : AllCommands()) {
    ExpectWhole(*spec);
    for (const CommandSpec& sub : spec->subcommands) ExpectWhole(sub);
  }
}

TEST(Docs, NoneAreLeftWithoutACommand) {
  for (const auto& [name, doc] : AllCommandDocs()) {
    const bool there = FindCommandByName(name) != nullptr;
    EXPECT_NE(there, kToCome.contains(name)) << name << (there ? " is there: take it from kToCome" : " is no command");
  }
  for (const std::string_view name : kToCome) EXPECT_NE(FindCommandDoc(name), nullptr) << name;
}

}  // namespace
}  // namespace skein::node

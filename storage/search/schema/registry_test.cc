#include "storage/search/schema/registry.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <vector>

#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search {
namespace {

std::string NamesCovering(const IndexRegistry& registry, std::string_view key) {
  std::string names;
  registry.ForEachCovering(key, [&names](const RegisteredIndex& index) { names += index.definition->name; });
  return names;
}

TEST(SearchRegistry, AliasesFollowTheirIndex) {
  IndexRegistry registry;
  const uint64_t i = registry.Create(*DefineIndex("i SCHEMA t TEXT"))->id;
  const uint64_t j = registry.Create(*DefineIndex("j SCHEMA t TEXT"))->id;
  ASSERT_TRUE(registry.AddAlias("a", "i").ok());
  EXPECT_EQ(registry.AddAlias("a", "j").message(), "Alias already exists");
  EXPECT_EQ(registry.AddAlias("j", "i").message(), "Alias conflicts with an existing index name");
  EXPECT_EQ(registry.UpdateAlias("a", "none").message(), "Unknown index name");
  EXPECT_EQ(registry.Create(*DefineIndex("i SCHEMA t TEXT")).status().message(), "Index already exists");
  EXPECT_EQ(registry.Create(*DefineIndex("a SCHEMA t TEXT")).status().message(), "Index already exists");

  EXPECT_FALSE(registry.Alter("a", SplitAtSpaces("SCHEMA ADD k TAG t TAG")).ok());
  EXPECT_EQ(registry.Alter("a", SplitAtSpaces("SCHEMA ADD k TAG"))->id, i);
  EXPECT_EQ(registry.Find("i")->definition->fields.size(), 2u);

  ASSERT_TRUE(registry.UpdateAlias("a", "j").ok());
  EXPECT_TRUE(registry.AliasesOf(i).empty());
  EXPECT_EQ(registry.AliasesOf(j), std::vector<std::string>{"a"});
  EXPECT_EQ(registry.Drop("a")->id, j);
  EXPECT_EQ(registry.Find("j").status().message(), "Unknown index name");
  EXPECT_EQ(registry.DeleteAlias("a").message(), "Alias does not exist");

  registry.Clear();
  EXPECT_GT(registry.Create(*DefineIndex("i SCHEMA t TEXT"))->id, j);
}

TEST(SearchRegistry, OverlappingPrefixesMatchOnceAndCopiesAreIndependent) {
  IndexRegistry registry;
  ASSERT_TRUE(registry.Create(*DefineIndex("i PREFIX 4 doc: d d x SCHEMA t TEXT")).ok());
  ASSERT_TRUE(registry.Create(*DefineIndex("j SCHEMA t TEXT")).ok());
  const IndexRegistry copy = registry;
  ASSERT_TRUE(registry.Drop("i").ok());
  EXPECT_EQ(NamesCovering(copy, "doc:1"), "ji");
  EXPECT_EQ(NamesCovering(copy, "e"), "j");
  EXPECT_EQ(NamesCovering(registry, "doc:1"), "j");
}

TEST(SearchRegistry, LimitsIndexesAndAliases) {
  IndexRegistry registry;
  Definition definition = *DefineIndex("i STOPWORDS 0 SCHEMA t TAG");
  for (size_t i = 0; i <= kMaxIndexes; ++i) {
    definition.prefixes[0] = definition.name = std::to_string(i);
    ASSERT_EQ(registry.Create(definition).ok(), i < kMaxIndexes);
  }
  for (size_t i = 0; i <= kMaxAliases; ++i)
    ASSERT_EQ(registry.AddAlias(std::to_string(i) + "a", "0").ok(), i < kMaxAliases);
  EXPECT_TRUE(registry.UpdateAlias("0a", "1").ok());
  EXPECT_TRUE(registry.DeleteAlias("0a").ok());
  EXPECT_TRUE(registry.AddAlias("other", "1").ok());
}

TEST(SearchPrefixTrie, AgreesWithAScan) {
  std::mt19937 random(1);
  const auto random_text = [&random] {
    std::string text(random() % 6, '\0');
    for (char& c : text) c = static_cast<char>(random() % 2 * 255);
    return text;
  };
  PrefixTrie trie;
  std::map<uint64_t, std::string> model;
  for (int step = 0; step < 1000; ++step) {
    const uint64_t changed = random() % 20;
    if (const auto old = model.extract(changed)) {
      trie.Erase(old.mapped(), changed);
    } else {
      trie.Insert(model[changed] = random_text(), changed);
    }
    const std::string key = random_text();
    uint64_t wanted = 0, found = 0;
    for (const auto& [value, prefix] : model) wanted += uint64_t{key.starts_with(prefix)} << value;
    trie.ForEachMatch(key, [&found](uint64_t value) { found += uint64_t{1} << value; });
    ASSERT_EQ(found, wanted) << step;
  }
  for (const auto& [value, prefix] : model) trie.Erase(prefix, value);
  EXPECT_TRUE(trie.empty());
}

}  // namespace
}  // namespace skein::storage::search

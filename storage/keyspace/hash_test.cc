#include "storage/keyspace/hash.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace skein::storage {
namespace {

std::vector<std::string> FieldsOf(const Entry& entry) {
  std::vector<std::string> fields;
  Hash(entry).ForEach([&](const FieldValue& pair) { fields.emplace_back(pair.field); });
  return fields;
}

class HashTest : public testing::Test {
 protected:
  bool Set(const std::string& field, const std::string& value, const HashLimits& limits = {}) {
    bool added;
    entry_.reset(HashOps::Set(entry_.release(), {field, value, kNoExpiry}, limits, &added));
    return added;
  }
  bool Erase(const std::string& field) {
    bool erased;
    entry_.reset(HashOps::Erase(entry_.release(), field, &erased));
    return erased;
  }
  EntryPtr entry_{HashOps::New("key", 5000, 7)};
};

TEST_F(HashTest, IsAListpackInTheOrderOfItsFieldsUntilItOutgrowsTheLimits) {
  std::vector<std::string> expected;
  for (int i = 0; i < 100; ++i) {
    expected.push_back("f" + std::to_string(i));
    EXPECT_TRUE(Set(expected.back(), std::string(64, 'v'), {.fields = 100}));
  }
  EXPECT_FALSE(Set("f50", "changed", {.fields = 100}));
  EXPECT_EQ(entry_->encoding(), Encoding::kListPack);
  EXPECT_EQ(FieldsOf(*entry_), expected);
  EXPECT_TRUE(Set("one more", "v", {.fields = 100}));
  EXPECT_EQ(entry_->encoding(), Encoding::kHashTable);
  EXPECT_EQ(Hash(*entry_).size(), 101u);
  EXPECT_EQ(entry_->key(), "key");
  EXPECT_EQ(entry_->expire_at(), 5000);
  EXPECT_EQ(entry_->access(), 7u);
}

TEST_F(HashTest, IsATableOnceAValueHasBeenTooLong) {
  Set("f", std::string(64, 'v'));
  EXPECT_EQ(entry_->encoding(), Encoding::kListPack);
  Set("g", std::string(65, 'v'));
  EXPECT_EQ(entry_->encoding(), Encoding::kHashTable);
  EXPECT_TRUE(Erase("g"));
  EXPECT_EQ(entry_->encoding(), Encoding::kHashTable);
}

TEST_F(HashTest, CopiesAreOfTheirOwn) {
  for (const int fields : {3, 3000}) {
    for (int i = 0; i < fields; ++i) Set(std::to_string(i), std::string(i % 100 == 0 ? 2000 : 5, 'v'));
    const EntryPtr copy(EntryOps::CopyAs(entry_.get(), "copy"));
    EXPECT_TRUE(Erase("1"));
    EXPECT_FALSE(Set("2", "changed"));
    FoundField found;
    ASSERT_TRUE(Hash(*copy).Find("1", &found));
    ASSERT_TRUE(Hash(*copy).Find("2", &found));
    EXPECT_EQ(found.value, "vvvvv");
    EXPECT_EQ(Hash(*copy).size(), static_cast<uint64_t>(fields));
    EXPECT_EQ(copy->key(), "copy");
  }
}

TEST_F(HashTest, TakesFewBytesAFieldWhenItIsSmall) {
  entry_.reset(HashOps::New("hash:00000000001", kNoExpiry, 0));
  for (int i = 0; i < 16; ++i) Set("field:000000000" + std::to_string(i % 10), std::string(16, 'v'));
  for (int i = 0; i < 6; ++i) Set("field:100000000" + std::to_string(i), std::string(16, 'v'));
  ASSERT_EQ(Hash(*entry_).size(), 16u);
  EXPECT_LE(entry_->memory_usage() / 16, 41u);
}

TEST_F(HashTest, IsMadeWithRoomForItsFirstFields) {
  const std::vector<std::string_view> words(32, "sixteen bytes ..");
  entry_.reset(HashOps::New("key", kNoExpiry, 0, words));
  const Entry* const made = entry_.get();
  for (int i = 0; i < 16; ++i) EXPECT_TRUE(Set("field of 16 b " + std::to_string(10 + i), std::string(16, 'v')));
  EXPECT_EQ(entry_.get(), made);
  // What a tree is for begins small.
  const std::vector<std::string_view> many(3200, "sixteen bytes ..");
  entry_.reset(HashOps::New("key", kNoExpiry, 0, many));
  EXPECT_LT(entry_->memory_usage(), 100u);
  // Beside a long key an allocation can have more room than a packed hash takes.
  const std::string key((9u << 20) + 1, 'k');
  entry_.reset(HashOps::New(key, kNoExpiry, 0));
  EXPECT_TRUE(Set("f", "v"));
  EXPECT_EQ(FieldsOf(*entry_), std::vector<std::string>{"f"});
  EXPECT_EQ(entry_->key(), key);
}

TEST_F(HashTest, ShrinksWithItsFields) {
  for (int i = 0; i < 300; ++i) Set(std::to_string(i), "value");
  const size_t large = entry_->memory_usage();
  for (int i = 0; i < 290; ++i) EXPECT_TRUE(Erase(std::to_string(i)));
  EXPECT_LT(entry_->memory_usage(), large / 5);
}

}  // namespace
}  // namespace skein::storage

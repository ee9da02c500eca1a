#include "storage/values/long_string.h"

#include <algorithm>
#include <atomic>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace skein::storage {
namespace {

std::string TextOf(const LongString& string) {
  std::string text;
  string.ForEach(0, string.size(), [&text](std::string_view part) { text += part; });
  return text;
}

// Writes the same to a string of the library's.
void WriteTo(std::string* text, size_t offset, std::string_view bytes) {
  text->resize(std::max(text->size(), offset + bytes.size()));
  text->replace(offset, bytes.size(), bytes);
}

TEST(LongString, HoldsWhatIsWrittenWhereverThatIs) {
  std::mt19937 random(7);
  for (const size_t most : {100'000u, 3'000'000u}) {
    std::string want(most / 2, 'a');
    LongString* const string = LongString::New(want);
    for (int i = 0; i < 300; ++i) {
      const size_t offset = random() % most;
      const std::string bytes(random() % 40'000, static_cast<char>(i % 3));
      string->Write(offset, bytes);
      WriteTo(&want, offset, bytes);
      ASSERT_EQ(string->size(), want.size());
      const size_t from = random() % want.size(), size = random() % (want.size() - from);
      std::string part;
      string->ForEach(from, size, [&part](std::string_view more) { part += more; });
      ASSERT_EQ(part, want.substr(from, size));
    }
    EXPECT_EQ(TextOf(*string), want);
    LongString::Drop(string);
  }
}

TEST(LongString, FarBehindItsEndZerosTakeNoMemory) {
  LongString* const string = LongString::New("");
  EXPECT_EQ(TextOf(*string), "");
  constexpr uint64_t kFar = uint64_t{32} << 30;
  string->Write(kFar - 3, "end");
  EXPECT_EQ(string->size(), kFar);
  EXPECT_LT(string->bytes(), 100'000u);
  std::string last;
  string->ForEach(kFar - 20'000, 20'000, [&last](std::string_view part) { last += part; });
  EXPECT_EQ(last, std::string(19'997, '\0') + "end");
  string->Write(0, "begin");
  std::string first;
  string->ForEach(0, 7, [&first](std::string_view part) { first += part; });
  EXPECT_EQ(first, std::string("begin\0\0", 7));
  LongString::Drop(string);
}

TEST(LongString, WrittenZerosTakeNoMemory) {
  std::string want(500'000, '\0');
  want[300'000] = 'x';
  LongString* string = LongString::New(want);
  const size_t bytes = string->bytes();
  EXPECT_LT(bytes, 16'000u);
  ASSERT_TRUE(string->Assign(std::string(500'010, 'y')) && string->Assign(want));
  EXPECT_EQ(string->bytes(), bytes);
  LongString* const share = string->Share();
  string = LongString::Own(string);
  string->Write(300'000, std::string(1, '\0'));
  EXPECT_LT(string->bytes(), 1000u);
  EXPECT_EQ(TextOf(*share), want);
  LongString::Drop(share);
  LongString::Drop(string);
}

TEST(LongString, ItsLastPieceFollowsItsSize) {
  std::string want(70'000, 'a');
  LongString* string = LongString::New(want);
  for (char letter = 'b'; letter <= 'z'; ++letter) {
    LongString* const share = string->Share();
    string = LongString::Own(string);
    string->Write(want.size() + 2999, {&letter, 1});
    EXPECT_EQ(TextOf(*share), want);
    LongString::Drop(share);
    WriteTo(&want, want.size() + 2999, {&letter, 1});
    if (letter % 2 == 0 && string->Assign(want.substr(2500))) want.erase(0, 2500);
    EXPECT_EQ(TextOf(*string), want);
    EXPECT_LT(string->bytes(), want.size() + 3000);
  }
  LongString::Drop(string);
}

TEST(LongString, ASharedOneStaysAsItIs) {
  std::string want(1'000'000, 'a');
  LongString* string = LongString::New(want);
  std::vector<std::pair<LongString*, std::string>> held;
  for (int i = 0; i < 20; ++i) {
    held.emplace_back(string->Share(), want);
    string = LongString::Own(string);
    for (const size_t offset : {size_t{50'000} * static_cast<size_t>(i), want.size()}) {
      string->Write(offset, "changed");
      WriteTo(&want, offset, "changed");
    }
    // What was changed is new, and no more.
    EXPECT_EQ(string->bytes(), held.back().first->bytes());
  }
  for (const auto& [share, text] : held) EXPECT_EQ(TextOf(*share), text);
  EXPECT_EQ(TextOf(*string), want);
  for (const auto& [share, text] : held) {
    EXPECT_EQ(TextOf(*share), text);
    LongString::Drop(share);
  }
  LongString::Drop(string);
}

TEST(LongString, IsFreedInSteps) {
  LongString* const string = LongString::New(std::string(1'000'000, 'a'));
  LongString* const other = string->Share();
  EXPECT_FALSE(LongString::DropSome(string, 1)) << "the other has it all";
  EXPECT_EQ(TextOf(*other), std::string(1'000'000, 'a'));
  int steps = 1;
  while (LongString::DropSome(other, 10)) ++steps;
  EXPECT_GE(steps, 6);
  EXPECT_LE(steps, 8);
}

TEST(LongString, IsReadByOneWhileAnotherWrites) {
  std::string want(500'000, 'a');
  LongString* string = LongString::New(want);
  for (int round = 0; round < 20; ++round) {
    LongString* const share = string->Share();
    std::thread reader([share, want] {
      EXPECT_EQ(TextOf(*share), want);
      LongString::Drop(share);
    });
    for (size_t i = 0; i < 100; ++i) {
      string = LongString::Own(string);
      const size_t offset = (i * 7919 + static_cast<size_t>(round)) * 101 % want.size();
      string->Write(offset, "bc");
      WriteTo(&want, offset, "bc");
    }
    reader.join();
  }
  EXPECT_EQ(TextOf(*string), want);
  LongString::Drop(string);
}

}  // namespace
}  // namespace skein::storage

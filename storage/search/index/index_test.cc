#include "storage/search/index/index.h"

#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <vector>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/module_entry.h"
#include "storage/modules/json/document.h"
#include "storage/search/index/index_testing.h"
#include "storage/search/vector/vector_index.h"

namespace skein::storage::search {
namespace {

size_t CountTag(const Index& index, FieldId field, std::string_view text, UnixMillis now = 0) {
  const IndexReader reader(index, now);
  const TermId tag = reader.FindTag(field, text);
  return reader.MatchTags(field, {&tag, 1}).size();
}

void SetField(EntryPtr& entry, const FieldValue& pair) {
  bool added = false;
  entry.reset(HashOps::Set(entry.release(), pair, {}, &added));
}

void PutEntry(Index& index, const Entry& entry) {
  index.Put(PrepareDocument(index.definition(), *Capture::OfEntry(index.definition(), entry, 1)));
}

TEST(SearchCapture, CopiesOnlyTheIndexedFieldsOfAHash) {
  Index index(DefineIndex("i SCHEMA a NUMERIC b NUMERIC a AS tag TAG none TEXT"));
  EntryPtr entry(HashOps::New("key", 50, 0));
  SetField(entry, {"a", "12"});
  SetField(entry, {"b", "34"});
  SetField(entry, {"other", std::string(10'000, 'x')});
  EXPECT_FALSE(Capture::OfEntry(*DefineIndex("i ON JSON SCHEMA $.a TAG"), *entry, 1));
  const std::optional<Capture> capture = Capture::OfEntry(index.definition(), *entry, 1);
  entry.reset();
  EXPECT_LT(capture->memory(), 200u);
  index.Put(PrepareDocument(index.definition(), *capture));
  const IndexReader reader(index, 0);
  EXPECT_EQ(reader.SlotOf(0), 1);
  EXPECT_EQ(reader.ValueOf(0, 0).number, 12);
  EXPECT_EQ(reader.ValueOf(0, 1).number, 34);
  EXPECT_EQ(CountTag(index, 2, "12", 50), 1u);
  EXPECT_EQ(CountTag(index, 2, "12", 51), 0u);
}

TEST(SearchCapture, AHashExpiresWithItsLastField) {
  Index index(DefineIndex("i SCHEMA a TAG"));
  EntryPtr entry(HashOps::New("key", 99, 0));
  SetField(entry, {"a", "x", 10});
  SetField(entry, {"other", "x", 20});
  PutEntry(index, *entry);
  EXPECT_EQ(CountTag(index, 0, "x", 11), 0u);
  EXPECT_TRUE(IndexReader(index, 20).FindKey("key"));
  EXPECT_FALSE(IndexReader(index, 21).FindKey("key"));
  SetField(entry, {"persistent", "x"});
  PutEntry(index, *entry);
  EXPECT_TRUE(IndexReader(index, 21).FindKey("key"));
}

TEST(SearchCapture, ALargeJsonDocumentIsSharedAndOutlivesItsKey) {
  Index index(DefineIndex("i ON JSON SCHEMA $.a TAG"));
  ModuleEntry value(ModuleId::kJson, "key");
  json::SetDocument(value, R"({"pad":")" + std::string(20'000, 'x') + R"(","a":"old"})");
  EntryPtr entry(value.Release());
  EXPECT_FALSE(Capture::OfEntry(*DefineIndex("i SCHEMA a TAG"), *entry, 0));
  const std::optional<Capture> capture = Capture::OfEntry(index.definition(), *entry, 0);
  EXPECT_EQ(capture->stored_json().size(), json::kStoredTreeSize);
  EXPECT_GT(capture->memory(), 20'000u);
  entry.reset();
  index.Put(PrepareDocument(index.definition(), *capture));
  EXPECT_EQ(CountTag(index, 0, "old"), 1u);
}

TEST(SearchIndex, AMalformedValueExcludesTheDocument) {
  Index index(DefineIndex("i SCHEMA t TEXT n NUMERIC g GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"));
  const auto error_of = [&index](std::string_view field, std::string_view value) {
    PutHash(index, "k", {{"t", "word"}});
    PutHash(index, "k", {{"t", "word"}, {field, value}});
    EXPECT_EQ(index.Statistics().documents + index.Statistics().terms, 0u);
    return index.Statistics().failures.last_error;
  };
  EXPECT_EQ(error_of("n", "many"), "Invalid numeric value: 'many'");
  EXPECT_EQ(error_of("g", "1,99"), "Invalid geo value: '1,99'");
  EXPECT_EQ(error_of("v", "abc"), "Could not add vector with blob size 3 (expected size 8)");
  EXPECT_EQ(error_of("v", std::string(kMaxIndexedBytes, 'x')),
            "The indexed values of a document are limited to 16777216 bytes");
  const IndexStatistics statistics = index.Statistics();
  EXPECT_EQ(statistics.failures.count, 4u);
  EXPECT_EQ(statistics.fields[0].failures.count, 0u);
  EXPECT_EQ(statistics.fields[1].failures.last_key, "k");
}

constexpr std::string_view kJsonOfAllTypes =
    "i ON JSON SCHEMA $.t TEXT $.k[*] TAG $..n NUMERIC INDEXMISSING $.g GEO "
    "$.v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";

TEST(SearchIndex, JsonPathsMayHaveSeveralValues) {
  Index index(DefineIndex(kJsonOfAllTypes));
  PutJson(index, "a",
          R"({"t":["one the two",null,"three"],"k":["A,b",true,"a,B"],"n":[3,1,3],"o":{"n":7},)"
          R"("g":["1,1","50,50"],"v":[[1,2],[3,4]]})");
  PutJson(index, "null", R"({"n":null,"v":null})");
  PutJson(index, "scalar", "5");
  const IndexReader reader(index, 0);
  std::vector<WordOccurrence> words;
  reader.ReadWords(0, &words);
  ASSERT_EQ(words.size(), 3u);
  EXPECT_EQ(words[1].position, 1u);
  EXPECT_EQ(words[2].position, 101u);
  EXPECT_EQ(reader.total_length(), 3 * kLengthUnit);
  EXPECT_EQ(CountTag(index, 1, "a,b") + CountTag(index, 1, "true"), 2u);
  EXPECT_EQ(reader.ValueOf(0, 2).number, 3);
  EXPECT_EQ(reader.MatchRange(2, {7, 7}).size(), 1u);
  EXPECT_EQ(reader.MatchRange(2, {4, 6}).size(), 0u);
  EXPECT_EQ(reader.MatchMissing(2).ToVector(), std::vector<DocId>{*reader.FindKey("scalar")});
  EXPECT_EQ(reader.MatchRadius(3, {50, 50}, 1).size(), 1u);
  EXPECT_EQ(reader.vectors(4).Stats().vectors, 2u);
  EXPECT_EQ(index.Statistics().records, 10u);
}

TEST(SearchIndex, JsonValuesOfAnotherTypeAreFailures) {
  Index index(DefineIndex(kJsonOfAllTypes));
  for (const char* text : {R"({"t":1})", R"({"t":[["a"]]})", R"({"k":[{}]})", R"({"n":"1"})", R"({"g":[1,2]})",
                           R"({"v":[]})", R"({"v":[1,"2"]})", R"({"v":[1,300]})", R"({"v":"ab"})", R"({"n":true})"}) {
    PutJson(index, "a", text);
    EXPECT_EQ(index.Statistics().documents, 0u) << text;
  }
  EXPECT_EQ(index.Statistics().failures.last_error, "Invalid JSON type: a NUMERIC field cannot index a boolean");
}

TEST(SearchIndex, ObeysTheOptionsOfFields) {
  Index index(
      DefineIndex("i SCHEMA k TAG k AS exact TAG CASESENSITIVE INDEXEMPTY t TEXT NOINDEX "
                  "t AS whole TEXT SORTABLE NOINDEX e TEXT INDEXEMPTY n NUMERIC NOINDEX"));
  const std::string text(100, 'x');
  PutHash(index, "a", {{"k", "Red, "}, {"t", text}, {"e", ""}, {"n", "1"}});
  EXPECT_EQ(CountTag(index, 0, "red") + CountTag(index, 1, "Red") + CountTag(index, 1, ""), 3u);
  EXPECT_EQ(CountTag(index, 0, "") + CountTag(index, 1, "red"), 0u);
  const IndexReader reader(index, 0);
  EXPECT_EQ(reader.FindWord(text), kNoTerm);
  EXPECT_TRUE(reader.ValueOf(0, 2).truncated);
  EXPECT_EQ(reader.ValueOf(0, 3).text, text);
  EXPECT_EQ(reader.CountDocuments(reader.FindWord("")), 1u);
  EXPECT_TRUE(reader.MatchRange(5, {1, 1}).empty());
  EXPECT_EQ(reader.ValueOf(0, 5).number, 1);
}

TEST(SearchIndex, AnUnchangedVectorCausesNoWorkOnTheGraph) {
  Index index(DefineIndex("i SCHEMA k TAG v VECTOR HNSW 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2"));
  for (const char* key : {"aa", "bb", "cc"}) PutHash(index, key, {{"v", key}});
  EXPECT_TRUE(index.NeedsMaintenance());
  EXPECT_FALSE(index.Maintain(100));
  PutHash(index, "aa", {{"k", "x"}, {"v", "aa"}}, 500);
  EXPECT_FALSE(index.NeedsMaintenance());
  PutHash(index, "aa", {{"k", "x"}});
  index.Erase("bb");
  EXPECT_EQ(IndexReader(index, 0).vectors(1).Stats().documents, 1u);
  EXPECT_EQ(index.Statistics().fields[1].deleted_vectors, 2u);
}

TEST(SearchIndex, AcceptsDocumentsFromBeforeItWasExtended) {
  Index index(DefineIndex("i SCHEMA a TAG"));
  const Capture::HashField field{0, "x"};
  const PreparedDocument queued = PrepareDocument(index.definition(), Capture::OfHash("k", {}, {&field, 1}));
  index.Extend(std::make_shared<const Definition>(*ParseAlter(index.definition(), SplitAtSpaces("SCHEMA ADD b TAG"))));
  index.Put(queued);
  EXPECT_EQ(CountTag(index, 0, "x"), 1u);
  PutHash(index, "k", {{"a", "x"}, {"b", "y"}});
  EXPECT_EQ(CountTag(index, 0, "x") + CountTag(index, 1, "y"), 2u);
}

TEST(SearchIndex, ACommonTagStaysExactWhileSlotsAreErasedInSteps) {
  Index index(DefineIndex("i SCHEMA k TAG"));
  const size_t empty_memory = index.memory();
  for (int i = 0; i < 1100; ++i) PutHash(index, std::to_string(i) + (i % 11 == 0 ? "{a}" : "{b}"), {{"k", "x"}});
  const SlotMask b = SlotMask().set(KeySlot("b"));
  for (size_t left = 1100; left > 100; left -= 200) {
    EXPECT_EQ(CountTag(index, 0, "x"), left);
    EXPECT_EQ(IndexReader(index, ~b, 0).all().size(), 100u);
    EXPECT_TRUE(index.EraseSlots(b, 200));
  }
  EXPECT_FALSE(index.EraseSlots(b, 200));
  EXPECT_EQ(CountTag(index, 0, "x"), 100u);
  EXPECT_FALSE(index.EraseSlots(~b, 200));
  EXPECT_EQ(index.memory(), empty_memory);
}

TEST(SearchIndex, ReturnsMemoryAfterDeletions) {
  Index index(DefineIndex("i SCHEMA t TEXT k TAG n NUMERIC"));
  const auto put_all = [&index](int first) {
    for (int i = 0; i < 5000; ++i) {
      const std::string own = std::to_string(first + i);
      PutHash(index, std::to_string(i), {{"t", own + " common words"}, {"k", own + ",common"}, {"n", own}}, first + i);
    }
  };
  put_all(10'000);
  const size_t full = index.memory();
  put_all(20'000);
  EXPECT_LT(index.memory(), full * 11 / 10);
  for (int i = 0; i < 5000; ++i) {
    if (i % 10 != 0) index.Erase(std::to_string(i));
  }
  const IndexStatistics left = index.Statistics();
  EXPECT_LT(left.total_bytes, full / 4);
  EXPECT_EQ(left.total_bytes,
            left.document_bytes + left.key_table_bytes + left.text_bytes + left.tag_bytes + left.numeric_bytes);
}

TEST(SearchIndex, SeveralThreadsReadAndPrepareAtOnce) {
  Index index(DefineIndex("i ON JSON SCHEMA $.t TEXT $.k[?(@=~\"a\")] TAG"));
  constexpr std::string_view kText = R"({"t":"running","k":["a","b"]})";
  for (int i = 0; i < 20; ++i) PutJson(index, std::to_string(i), kText, i);
  const auto read = [&] {
    for (UnixMillis now = 0; now < 20; ++now) {
      const IndexReader reader(index, now);
      EXPECT_EQ(reader.CountDocuments(reader.FindStem(Stem("runs", Language::kEnglish))) + now, 20u);
      EXPECT_EQ(PrepareDocument(index.definition(), Capture::OfJson("k", {}, kText)).fields.at(1).terms.size(), 1u);
    }
  };
  std::thread other(read);
  read();
  other.join();
}

}  // namespace
}  // namespace skein::storage::search

// Covers what the recorded answers do not.
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_replace.h"
#include "fmt/format.h"
#include "gtest/gtest.h"
#include "storage/search/reply/info_reply.h"
#include "storage/search/reply/server_testing.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search::reply {
namespace {

class SearchCommandReply : public ::testing::Test {
 protected:
  static std::string OnOneLine(const std::string& bytes) {
    return absl::StrReplaceAll(bytes.substr(0, bytes.size() - 2), {{"\r\n", " "}});
  }
  std::string Send(std::string_view command, int resp = 2) {
    return OnOneLine(server_.Execute(SplitAtSpaces(command), resp, "GlidePy"));
  }

  static void ExpectInInfo(std::string_view schema, const IndexInfo& info, std::string_view part) {
    StringSink out(2);
    WriteInfo(*DefineIndex(schema), info, out);
    EXPECT_NE(OnOneLine(out.bytes).find(part), std::string::npos) << part << "\n" << OnOneLine(out.bytes);
  }

 private:
  TestServer server_{3};
};

TEST_F(SearchCommandReply, Json) {
  Send("FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC");
  Send(R"(JSON.SET k $ {"n":2,"a":["x"]})");
  EXPECT_EQ(Send("FT.SEARCH i * SORTBY n WITHSORTKEYS"), R"(*4 :1 $1 k $2 #2 *4 $1 n $1 2 $1 $ $17 {"n":2,"a":["x"]})");
  EXPECT_EQ(Send("FT.SEARCH i * RETURN 5 $.a a $.a[0] AS f"), R"(*3 :1 $1 k *4 $3 $.a $5 ["x"] $1 f $1 x)");
  EXPECT_TRUE(Send("FT.SEARCH i * RETURN 1 $[").starts_with("-Invalid JSON path"));
}

TEST_F(SearchCommandReply, NamesAppearOnce) {
  Send("FT.CREATE i SCHEMA n NUMERIC");
  Send("HSET k e x n 1");
  EXPECT_EQ(Send("FT.SEARCH i * RETURN 2 n n"), "*3 :1 $1 k *2 $1 n $1 1");
  EXPECT_EQ(Send("FT.SEARCH i * SORTBY n WITHSORTKEYS"), "*4 :1 $1 k $2 $1 *4 $1 n $1 1 $1 e $1 x");
  EXPECT_EQ(Send("FT.AGGREGATE i * LOAD * APPLY @n+1 AS n"), "*2 :1 *4 $1 n $1 2 $1 e $1 x");
}

TEST_F(SearchCommandReply, KeepsLongIntegersAndUsesTheNullOfTheProtocol) {
  Send("FT.CREATE i SCHEMA n NUMERIC SORTABLE t TAG");
  Send("HSET k n 9007199254740993");
  EXPECT_EQ(Send("FT.SEARCH i * RETURN 1 n SORTBY t WITHSORTKEYS", 3), "*4 :1 $1 k _ *2 $1 n $16 9007199254740993");
}

TEST_F(SearchCommandReply, CursorLoadsEachPageWhenItIsRead) {
  Send("FT.CREATE i SCHEMA n NUMERIC");
  for (int i = 1; i <= 4; ++i) Send(fmt::format("HSET k{0} n 0 e {0}", i));
  EXPECT_EQ(Send("FT.AGGREGATE i * LOAD 1 e WITHCURSOR COUNT 1"), "*2 *2 :4 *2 $1 e $1 1 :16777216");
  Send("DEL k2");
  EXPECT_EQ(Send("FT.CURSOR READ i 16777216 COUNT 2"), "*2 *2 :4 *2 $1 e $1 3 :16777216");
  EXPECT_EQ(Send("FT.CURSOR DEL i 16777216"), "+OK");
  EXPECT_EQ(Send("FT.CURSOR READ i 16777216"), "-Cursor not found, id: 16777216");
}

TEST_F(SearchCommandReply, InfoShowsTheDefinition) {
  const char* schema = "a\r\nb ON JSON LANGUAGE german STOPWORDS 1 foo SCHEMA $.t AS t TAG INDEXEMPTY";
  ExpectInInfo(schema, {}, "*74 +index_name $4 a b +index_options *0 +index_definition *10 +key_type +JSON");
  ExpectInInfo(schema, {}, "+prefixes *1 + +default_language +german +default_score");
  ExpectInInfo(schema, {}, "*9 +identifier +$.t +attribute +t +type +TAG +SEPARATOR + +INDEXEMPTY");
  ExpectInInfo(schema, {}, "+index_total :0 +stopwords_list *1 $3 foo +dialect_stats");
}

TEST_F(SearchCommandReply, InfoAddsUpShards) {
  IndexInfo sum{.statistics = {}, .documents = 2, .backlog = 1};
  IndexInfo other{
      .statistics = {}, .documents = 3, .backlog = 7, .paused_backfills = 1, .scanned_keys = 9, .keys_to_scan = 8};
  other.statistics.fields.push_back({.failures = {4, "bad", "k"}, .unlinked_vectors = 6});
  PartEncoder out;
  other.Encode(out);
  const std::string bytes = std::move(out).Finish();
  PartDecoder in(bytes);
  sum.Merge(in);
  EXPECT_TRUE(in.complete());
  for (const char* part :
       {"+num_docs :5", "+indexing :1 +percent_indexed $4 0.99", "+Paused at maxmemory",
        ":4 +last indexing error +bad +last indexing error key $1 k", "+indexing_backlog :8 +vector_backlog :6"})
    ExpectInInfo("i SCHEMA n NUMERIC", sum, part);
}

}  // namespace
}  // namespace skein::storage::search::reply

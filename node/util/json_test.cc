#include "node/util/json.h"

#include <cmath>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

std::string AsJsonString(std::string_view text) {
  Json json;
  json.Text("", text);
  return json.Take();
}

TEST(Json, WritesWhatItIsTold) {
  Json json;
  json.Object();
  json.Number("n", -5);
  json.Flag("yes", true);
  json.Array("list");
  json.Number("", 1);
  json.Object();
  json.End();
  json.Null("");
  json.End();
  json.Number("half", 0.52);
  json.End();
  EXPECT_EQ(json.Take(), R"({"n":-5,"yes":true,"list":[1,{},null],"half":0.5})");
}

TEST(Json, TextsOfClientsStayTexts) {
  EXPECT_EQ(AsJsonString("</script>\"\\\n\x7f"), R"("\u003c/script>\"\\\u000a\u007f")");
  EXPECT_EQ(AsJsonString("grüße € 𝄞"), "\"grüße € 𝄞\"");
  // Cut off, overlong, a surrogate, beyond the last character, alone.
  for (const std::string bad : {"\xe2\x82", "\xc0\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\x80"}) {
    const std::string quoted = AsJsonString(bad + "x");
    EXPECT_EQ(quoted.find(bad), std::string::npos);
    EXPECT_TRUE(quoted.starts_with("\"\xef\xbf\xbd") && quoted.ends_with("x\"")) << quoted;
  }
}

TEST(Json, ReadableStyleHasSpacesAndNoHtmlEscapes) {
  Json json(Json::Style::kReadable);
  json.Object();
  json.Text("", "<[");
  json.Array("list");
  json.Raw({}, "{}");
  EXPECT_EQ(json.Closed(), R"({"": "<[", "list": [{}]})");
  json.Number({}, std::nan(""));
  EXPECT_EQ(json.Closed(), R"({"": "<[", "list": [{}, null]})");
}

}  // namespace
}  // namespace skein::node

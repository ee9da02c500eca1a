#include "node/change_feed/record_filter.h"

#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"

namespace skein::node {
namespace {

// Effects are written as "SET a 1;DEL b".
class RecordFilterTest : public testing::Test {
 protected:
  static std::string Record(const std::string& effects) {
    std::string body;
    for (const auto effect : absl::StrSplit(effects, ';')) {
      const std::vector<std::string> words = absl::StrSplit(effect, ' ');
      storage::AppendResp({words.begin(), words.end()}, &body);
    }
    std::string header(storage::kRecordHeaderSize, '\0');
    storage::EncodeRecordHeader({.lsn = 700, .body_size = body.size(), .body_crc = storage::Crc32c(body)},
                                header.data());
    return header + body;
  }

  // The view has the keys a* of the databases 0 and 1.
  static absl::StatusOr<std::string> Filter(std::string_view log, size_t piece) {
    Selector selector(false);
    EXPECT_TRUE(selector.Apply("%R~a*", {}).ok());
    FeedSelection selection;
    selection.databases = {0, 1};
    const FeedView view(selection, {selector});
    RecordFilter filter;
    std::string visible;
    for (size_t at = 0; at < log.size(); at += piece) {
      const absl::Status status = filter.Add(view, log.substr(at, piece), [&](std::string_view bytes) {
        visible += bytes;
        return absl::OkStatus();
      });
      if (!status.ok()) return status;
    }
    return visible;
  }

  // Returns the remaining effects, without the note of the original size.
  static std::string Visible(const std::string& effects) {
    const std::string record = Record(effects), visible = *Filter(record, record.size());
    for (const size_t piece : {1, 7, 1000}) EXPECT_EQ(*Filter(record + record, piece), visible + visible);
    if (visible.empty()) return "";
    std::string_view body = std::string_view(visible).substr(storage::kRecordHeaderSize);
    EXPECT_EQ(storage::RawBodySize(visible.data()), body.size());
    EXPECT_EQ(storage::DecodeRecordHeaderUnsummed(visible)->lsn, 700u);
    std::string text;
    for (std::vector<std::string_view> words; storage::TakeResp(&body, &words); text.back() = ';') {
      for (const std::string_view word : words) text.append(word).push_back(' ');
    }
    text.pop_back();
    const std::string note = "SELECT:size/" + std::to_string(record.size() - storage::kRecordHeaderSize) + " 0;";
    EXPECT_TRUE(text.starts_with(note) || visible.size() == record.size()) << text;
    return text.starts_with(note) ? text.substr(note.size()) : text;
  }
};

TEST_F(RecordFilterTest, KeepsOnlyVisibleEffects) {
  EXPECT_EQ(Visible("SET:incrby a 1;RENAME a a2;FLUSHALL"), "SET:incrby a 1;RENAME a a2;FLUSHALL");
  EXPECT_EQ(Visible("SET b 1;SELECT 1;SET a 1"), "SELECT 1;SET a 1");
  EXPECT_EQ(Visible("SET b 1;LIBDEL a;IDXSET 1 a;COPY a b DB 0 REPLACE;SELECT 2;SET a 1;FLUSHDB;SWAPDB 2 3"), "");
  EXPECT_EQ(Visible("SET b 1;SELECT:unit/0/00/700 0"), "SELECT:unit/0/00/700 0");
}

TEST_F(RecordFilterTest, NamesNoHiddenKeyBesideAVisibleOne) {
  EXPECT_EQ(Visible("RENAME a b"), "DEL a");
  EXPECT_EQ(Visible("RENAME b a"), "DEL:changed a");
  EXPECT_EQ(Visible("SUNIONSTORE a a b"), "DEL:changed a");
  EXPECT_EQ(Visible("COPY b a DB 1 REPLACE;DEL a"), "SELECT 1;DEL:changed a;SELECT 0;DEL a");
  EXPECT_EQ(Visible("SWAPDB 0 1;SWAPDB 2 0"), "SWAPDB 0 1;FLUSHDB:changed");
}

TEST_F(RecordFilterTest, RefusesWhatItCannotJudge) {
  EXPECT_FALSE(Filter(Record("UNKNOWN a"), 1000).ok());
  const std::string record = Record("SET b secret");
  for (size_t at = 0; at < record.size(); ++at) {
    std::string damaged = record;
    damaged[at] ^= 'a' ^ 'b';
    EXPECT_FALSE(Filter(damaged, 1000).ok()) << at;
  }
}

}  // namespace
}  // namespace skein::node

// Runs the scripts of testdata/, whose replies were recorded from redis-server by tests/compat/record.py, and compares
// reply by reply, byte by byte.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "node/commands/harness.h"

namespace skein::node {
namespace {

// Replaces the descriptions in a reply of COMMAND with "(text)", as the recorder does: Skein has its own.
std::string WithoutProse(std::string_view reply) {
  const std::set<std::string_view> fields = {"summary", "complexity", "replaced_by", "notes"};
  const std::vector<std::string> lines = absl::StrSplit(std::string(reply), "\r\n");
  std::string out;
  for (size_t i = 0; i + 1 < lines.size(); ++i) {
    out.append(lines[i]).append("\r\n");
    const bool history_version = i >= 2 && lines[i - 2] == "*2" && std::ranges::count(lines[i], '.') == 2;
    if (!history_version && !fields.contains(lines[i])) continue;
    out += "(text)\r\n";
    i += 2;
  }
  return out;
}

class Script : public testing::TestWithParam<std::string> {};

TEST_P(Script, RepliesAsRedisDoes) {
  std::ifstream in(std::string("node/commands/testdata/") + GetParam() + ".txt");
  ASSERT_TRUE(in) << "no such script";
  std::string line;
  std::getline(in, line);
  const bool cluster = line == "! cluster";
  Harness harness(cluster ? 4 : 1, cluster);
  int number = 1, compared = 0;
  do {
    if (line.starts_with("! resp ")) harness.resp = std::stoi(line.substr(7));
    if (line.starts_with("! advance ")) harness.now_ms += std::stoi(line.substr(10));
    if (line.starts_with("> ")) {
      std::string expected;
      ASSERT_TRUE(std::getline(in, expected)) << "a command without a reply";
      std::string reply = harness.Run(line.substr(2));
      if (line.starts_with("> COMMAND ")) reply = WithoutProse(reply);
      EXPECT_EQ(Escape(reply), expected) << GetParam() << ".txt:" << number << ": " << line;
      ++number;
      ++compared;
    }
    ++number;
  } while (std::getline(in, line));
  EXPECT_GT(compared, 15);
}

// All that are there: a new one is named nowhere.
std::vector<std::string> Scripts() {
  std::vector<std::string> names;
  for (const auto& file : std::filesystem::directory_iterator("node/commands/testdata")) {
    names.push_back(file.path().stem());
  }
  std::sort(names.begin(), names.end());
  return names;
}

INSTANTIATE_TEST_SUITE_P(Commands, Script, testing::ValuesIn(Scripts()), [](const auto& info) { return info.param; });

}  // namespace
}  // namespace skein::node

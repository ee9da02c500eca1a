#include "storage/import/redis_manifest.h"

#include <charconv>

#include "storage/base/quoted_words.h"

namespace skein::storage {
namespace {

constexpr size_t kMaxFiles = 100'000;

bool ParseNumber(const std::string& text, int64_t* value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *value);
  return error == std::errc() && end == text.data() + text.size();
}

struct Line {
  std::string name;
  int64_t sequence = 0;
  char type = 0;
};

// What is wrong with the line; empty if nothing is.
std::string ParseLine(const std::vector<std::string>& words, Line* line) {
  if (words.size() < 6 || words.size() % 2 != 0) return "expected \"file NAME seq N type T\"";
  for (size_t i = 0; i < words.size(); i += 2) {
    const std::string& value = words[i + 1];
    if (words[i] == "file") {
      line->name = value;
      if (value.empty() || value.find('/') != std::string::npos || value == "." || value == "..") {
        return "invalid file name: \"" + value + "\"";
      }
    } else if (words[i] == "seq") {
      if (!ParseNumber(value, &line->sequence)) return "not a number: \"" + value + "\"";
    } else if (words[i] == "type") {
      if (value != "b" && value != "i" && value != "h") return "invalid file type: \"" + value + "\"";
      line->type = value[0];
    }
  }
  if (line->name.empty() || line->sequence == 0 || line->type == 0) return "file, seq or type is missing";
  return "";
}

}  // namespace

absl::StatusOr<RedisManifest> ParseRedisManifest(std::string_view text) {
  RedisManifest manifest;
  int64_t last_sequence = 0;
  for (size_t number = 1; !text.empty(); ++number) {
    const auto bad = [&](const std::string& why) {
      return absl::DataLossError("line " + std::to_string(number) + ": " + why);
    };
    const size_t end = text.find('\n');
    if (end == std::string_view::npos) return bad("unexpected end of file");
    const std::string_view content = text.substr(0, end);
    text.remove_prefix(end + 1);
    if (content.starts_with('#')) continue;
    const std::optional<std::vector<std::string>> words = SplitQuotedWords(content);
    if (!words.has_value()) return bad("unbalanced quotes");
    Line line;
    if (const std::string why = ParseLine(*words, &line); !why.empty()) return bad(why);
    if (line.type == 'b') {
      if (manifest.base.has_value()) return bad("a second base");
      manifest.base = line.name;
    } else if (line.type == 'i') {
      if (line.sequence <= last_sequence) return bad("incr files out of order");
      last_sequence = line.sequence;
      manifest.incrs.push_back(line.name);
      if (manifest.incrs.size() > kMaxFiles) return bad("too many files");
    }
  }
  if (!manifest.base.has_value() && manifest.incrs.empty()) return absl::DataLossError("it lists no file");
  return manifest;
}

}  // namespace skein::storage

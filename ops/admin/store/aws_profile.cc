#include "ops/admin/store/aws_profile.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "fmt/format.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/reply.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

using AwsSections = std::map<std::string, AwsProfile>;

constexpr std::string_view kWhiteSpace = " \t\r\n\f\v";

std::string_view Trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kWhiteSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kWhiteSpace) + 1);
}

void AppendUtf8(uint32_t code, std::string* text) {
  constexpr uint8_t kLeadBits[] = {0x00, 0xc0, 0xe0, 0xf0};
  const int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  text->push_back(static_cast<char>(kLeadBits[more] | code >> (6 * more)));
  for (int i = more - 1; i >= 0; --i) text->push_back(static_cast<char>(0x80 | (code >> (6 * i) & 0x3f)));
}

std::string FromUtf16(std::string_view bytes, bool big_endian) {
  const auto unit = [&](size_t at) -> uint32_t {
    if (at + 1 >= bytes.size()) return 0;
    return static_cast<uint8_t>(bytes[at + (big_endian ? 0 : 1)]) << 8 |
           static_cast<uint8_t>(bytes[at + (big_endian ? 1 : 0)]);
  };
  std::string text;
  for (size_t at = 0; at + 1 < bytes.size(); at += 2) {
    uint32_t code = unit(at);
    if ((code & 0xfc00) == 0xd800 && (unit(at + 2) & 0xfc00) == 0xdc00) {
      at += 2;
      code = 0x10000 + ((code & 0x3ff) << 10 | (unit(at) & 0x3ff));
    }
    AppendUtf8(code, &text);
  }
  return text;
}

// A comment starts a line or follows white space, so that a secret may contain its characters.
std::string_view WithoutComment(std::string_view line) {
  char quote = '\0';
  for (size_t at = 0; at < line.size(); ++at) {
    const char c = line[at];
    const char before = at == 0 ? ' ' : line[at - 1];
    if (quote != '\0') {
      if (c == quote) quote = '\0';
    } else if ((c == '"' || c == '\'') && (absl::ascii_isblank(before) || before == '=')) {
      quote = c;
    } else if ((c == '#' || c == ';') && absl::ascii_isblank(before)) {
      return line.substr(0, at);
    }
  }
  return line;
}

// From what is between the brackets.
std::string SectionName(std::string_view text) {
  text = Trimmed(text);
  const size_t blank = std::min(text.find_first_of(" \t"), text.size());
  const std::string kind = absl::AsciiStrToLower(std::string(text.substr(0, blank)));
  if (blank == text.size()) return kind == "default" ? kind : std::string(text);
  if (kind != "profile" && kind != "services") return std::string(text);
  return kind + " " + FirstSetting({text.substr(blank)});
}

absl::StatusOr<AwsSections> ReadSections(const std::string& path) {
  const absl::StatusOr<std::string> bytes = storage::RealFileSystem()->ReadFile(path, uint64_t{1} << 20);
  if (absl::IsNotFound(bytes.status())) return AwsSections();
  if (!bytes.ok()) return absl::FailedPreconditionError(bytes.status().message());
  return ParseAwsFile(*bytes);
}

}  // namespace

std::string DecodedText(std::string_view bytes) {
  // Without a byte-order mark, the first character of these files is ASCII.
  const bool big_endian = bytes.starts_with("\xfe\xff") || bytes.starts_with('\0');
  const bool little_endian = bytes.starts_with("\xff\xfe") || (bytes.size() >= 2 && bytes[1] == '\0');
  const std::string text = big_endian || little_endian ? FromUtf16(bytes, big_endian) : std::string(bytes);
  // Joined files have several marks. Text from a web page has no-break and zero-width spaces.
  return absl::StrReplaceAll(text, {{"\xef\xbb\xbf", ""}, {"\xe2\x80\x8b", ""}, {"\xc2\xa0", " "}});
}

std::string AmazonEndpoint(std::string_view service, std::string_view region) {
  return fmt::format("https://{}.{}.amazonaws.com{}", service, region, region.starts_with("cn-") ? ".cn" : "");
}

std::string FirstSetting(std::initializer_list<std::string_view> values) {
  for (std::string_view value : values) {
    value = Trimmed(value);
    if (value.size() >= 2 && (value[0] == '"' || value[0] == '\'') && value.back() == value[0]) {
      value = value.substr(1, value.size() - 2);
    }
    if (!value.empty()) return std::string(value);
  }
  return "";
}

AwsSections ParseAwsFile(std::string_view bytes) {
  const std::string text = DecodedText(bytes);
  AwsSections sections;
  std::string section, group;
  size_t group_indent = 0;
  for (const std::string_view raw : Split(text, "\r\n")) {
    const std::string_view line = Trimmed(WithoutComment(raw));
    if (line.starts_with('[')) {
      section = SectionName(line.substr(1, line.find(']') - 1));
      group.clear();
      continue;
    }
    const size_t delimiter = line.find_first_of("=:");
    if (delimiter == std::string_view::npos) continue;
    const std::string name = absl::AsciiStrToLower(std::string(Trimmed(line.substr(0, delimiter))));
    const std::string value = FirstSetting({line.substr(delimiter + 1)});
    const size_t indent = raw.find_first_not_of(kWhiteSpace);
    if (group.empty() || indent <= group_indent) {
      group = value.empty() ? name + "." : "";
      group_indent = indent;
    }
    if (!value.empty()) sections[section][group + name] = value;
  }
  return sections;
}

absl::StatusOr<AwsProfile> ReadAwsProfile(const Variables& variable) {
  const std::string name = FirstSetting({variable("AWS_PROFILE"), "default"});
  const std::string folder = variable("HOME") + "/.aws/";
  const std::string config_path = FirstSetting({variable("AWS_CONFIG_FILE"), folder + "config"});
  const std::string keys_path = FirstSetting({variable("AWS_SHARED_CREDENTIALS_FILE"), folder + "credentials"});
  ASSIGN_OR_RETURN(AwsSections config, ReadSections(config_path));
  ASSIGN_OR_RETURN(AwsSections keys, ReadSections(keys_path));
  // The first to have a setting wins. People confuse the section names of the two files.
  AwsProfile profile;
  for (AwsProfile* section : {&keys[name], &config["profile " + name], &config[name], &keys["profile " + name]}) {
    profile.merge(*section);
  }
  if (profile.empty() && name != "default") {
    return absl::FailedPreconditionError(
        fmt::format("AWS_PROFILE is {}, but neither {} nor {} has that profile", Quote(name), config_path, keys_path));
  }
  if (profile.contains("services")) {
    for (auto& [setting, value] : config["services " + profile["services"]]) profile[setting] = std::move(value);
  }
  return profile;
}

}  // namespace skein::admin

#include "ops/admin/store/aws_profile.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "fmt/format.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/text_file.h"
#include "storage/base/utf8.h"

namespace skein::admin {
namespace {

using AwsSections = std::map<std::string, AwsProfile>;

constexpr std::string_view kWhiteSpace = " \t\r\n\f\v";

std::string_view Trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kWhiteSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kWhiteSpace) + 1);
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
  const absl::StatusOr<std::string> text = storage::ReadTextFile(path, "AWS file", size_t{1} << 20);
  if (absl::IsNotFound(text.status())) return AwsSections();
  if (!text.ok()) return absl::FailedPreconditionError(text.status().message());
  absl::StatusOr<AwsSections> sections = ParseAwsFile(*text);
  if (!sections.ok()) return absl::FailedPreconditionError(path + ": " + Message(sections.status()));
  return sections;
}

}  // namespace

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

absl::StatusOr<AwsSections> ParseAwsFile(std::string_view text) {
  AwsSections sections;
  std::string section, group;
  size_t group_indent = 0, number = 0;
  for (const std::string_view raw : storage::SplitLines(text)) {
    ++number;
    const std::string_view line = Trimmed(WithoutComment(raw));
    if (const std::string found = storage::NameInvisibleCharacter(line); !found.empty()) {
      return absl::InvalidArgumentError(fmt::format("line {} contains {}; type that line again", number, found));
    }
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

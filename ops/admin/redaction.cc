#include "ops/admin/redaction.h"

#include <algorithm>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/reply.h"

namespace skein::admin {

bool IsSecretDirective(std::string_view name) {
  if (name == "sentinel-auth") return false;  // yes or no
  const auto ends = [name](std::string_view end) { return name.ends_with(end); };
  return name == "user" || name == "rename-command" || ends("pass") || ends("password") || ends("auth") ||
         ends("secret") || ends("token");
}

std::string SecretLabels::Label(std::string_view secret) {
  const size_t index = std::ranges::find(seen_, secret) - seen_.begin();
  if (index == seen_.size()) seen_.emplace_back(secret);
  return fmt::format("(secret {})", index + 1);
}

std::string RedactAclRules(std::string_view rules, SecretLabels* labels) {
  std::vector<std::string> words;
  for (const std::string_view word : Split(rules, " ")) {
    words.push_back(word.starts_with('#') ? "#" + labels->Label(word) : std::string(word));
  }
  const auto is_hash = [](const std::string& word) { return word.starts_with('#'); };
  const auto first = std::ranges::find_if(words, is_hash);
  std::sort(first, std::find_if_not(first, words.end(), is_hash));
  return fmt::format("{}", fmt::join(words, " "));
}

std::string RedactAclError(std::string error) {
  const size_t open = error.find('\'');
  if (open == std::string::npos) return error;
  // The rule may itself contain quotes, and a long error may have been cut short.
  const size_t last = error.rfind("': ");
  const size_t close = last == std::string::npos || last == open ? error.size() : last;
  if (error.find_first_of("><#!", open) < close) error.replace(open + 1, close - open - 1, "(redacted)");
  return error;
}

}  // namespace skein::admin

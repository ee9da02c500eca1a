#include "ops/admin/base/command.h"

#include <algorithm>
#include <charconv>

#include "fmt/format.h"
#include "ops/admin/base/access.h"

namespace skein::admin {
namespace {

std::vector<Option> OptionsOf(const Command& command) {
  std::vector<Option> options = command.options;
  options.push_back({"--dry-run", "", "show what would be done, and change nothing"});
  options.push_back({"--json", "", "print the result as JSON"});
  for (Option& option : AccessOptions(Side::kTarget)) options.push_back(std::move(option));
  options.push_back({"--help", "", "show this text"});
  return options;
}

std::string LongName(const std::string& word) { return word == "-h" ? "--help" : word == "-a" ? "--pass" : word; }

// The option that `name` abbreviates, or `name` itself.
std::string Unabbreviated(const Command& command, const std::string& name) {
  if (!command.abbreviates || name.size() <= 2 || !name.starts_with("--")) return name;
  std::vector<std::string> matches = {"--dry-run", "--help"};
  for (const Option& option : command.options) matches.push_back(option.name);
  std::erase_if(matches, [&](const std::string& whole) { return !whole.starts_with(name); });
  return matches.size() == 1 ? matches.front() : name;
}

template <typename Number>
absl::StatusOr<Number> NumberOption(const Arguments& arguments, std::string_view name, Number fallback, Number min,
                                    Number max) {
  if (!arguments.Has(name)) return fallback;
  const std::string text = arguments.Value(name);
  Number value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error == std::errc() && end == text.data() + text.size() && value >= min && value <= max) return value;
  return absl::InvalidArgumentError(fmt::format("{} takes {} to {}, not '{}'", name, min, max, text));
}

}  // namespace

int ExitCode(const absl::Status& status) {
  if (status.ok()) return 0;
  if (absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) || absl::IsDataLoss(status)) return 2;
  return absl::IsCancelled(status) ? 130 : 1;
}

std::string Message(const absl::Status& status) { return std::string(status.message()); }

std::string HelpOf(const Command& command, std::string_view invocation) {
  std::string text =
      fmt::format("Usage: {} {} [options]\n\n{}\nOptions:\n", invocation, command.operands, command.about);
  for (const Option& option : OptionsOf(command)) {
    text += fmt::format("  {:<26}  {}\n", option.name + " " + option.value, option.help);
  }
  if (!command.examples.empty()) text += "\nExamples:\n";
  for (const std::string& example : command.examples) text += "  " + example + "\n";
  return text;
}

absl::StatusOr<Arguments> Arguments::Parse(const Command& command, const std::vector<std::string>& words) {
  const std::vector<Option> known = OptionsOf(command);
  Arguments arguments;
  for (auto word = words.begin(); word != words.end(); ++word) {
    if (*word == "--") {
      arguments.operands_.insert(arguments.operands_.end(), word + 1, words.end());
      break;
    }
    const size_t equals = word->starts_with("--") ? word->find('=') : std::string::npos;
    const std::string name = Unabbreviated(command, LongName(word->substr(0, equals)));
    const auto option = std::ranges::find(known, name, &Option::name);
    if (option == known.end()) {
      if (name.starts_with("--")) return absl::InvalidArgumentError("unknown option '" + name + "'; see --help");
      arguments.operands_.push_back(*word);
    } else if (equals != std::string::npos) {
      if (option->value.empty()) return absl::InvalidArgumentError(name + " takes no value");
      arguments.options_.emplace_back(name, word->substr(equals + 1));
    } else if (option->value.empty()) {
      arguments.options_.emplace_back(name, "");
    } else {
      if (++word == words.end()) return absl::InvalidArgumentError(name + " needs a value: " + option->value);
      arguments.options_.emplace_back(name, *word);
    }
  }
  const size_t count = arguments.operands_.size();
  if (!arguments.Has("--help") && (count < command.min_operands || count > command.max_operands)) {
    return absl::InvalidArgumentError(fmt::format("too {} arguments: expected {}; see --help",
                                                  count < command.min_operands ? "few" : "many", command.operands));
  }
  return arguments;
}

bool Arguments::Has(std::string_view name) const { return !Values(name).empty(); }

std::string Arguments::Value(std::string_view name, std::string_view fallback) const {
  const std::vector<std::string> values = Values(name);
  return values.empty() ? std::string(fallback) : values.back();
}

std::vector<std::string> Arguments::Values(std::string_view name) const {
  std::vector<std::string> values;
  for (const auto& [given, value] : options_) {
    if (given == name) values.push_back(value);
  }
  return values;
}

absl::StatusOr<int64_t> Arguments::Integer(std::string_view name, int64_t fallback, int64_t min, int64_t max) const {
  return NumberOption(*this, name, fallback, min, max);
}

absl::StatusOr<double> Arguments::Decimal(std::string_view name, double fallback, double min, double max) const {
  return NumberOption(*this, name, fallback, min, max);
}

}  // namespace skein::admin

#include "ops/admin/base/command.h"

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
  text += ops::OptionsHelp(OptionsOf(command), /*name_width=*/26);
  if (!command.examples.empty()) text += "\nExamples:\n";
  for (const std::string& example : command.examples) text += "  " + example + "\n";
  return text;
}

absl::StatusOr<Arguments> Arguments::Parse(const Command& command, const std::vector<std::string>& words) {
  ops::OptionSyntax syntax{.options = OptionsOf(command), .dashed_operands = true};
  syntax.aliases.emplace("-a", "--pass");
  if (command.abbreviates) {
    syntax.abbreviable = {"--dry-run", "--help"};
    for (const Option& option : command.options) syntax.abbreviable.push_back(option.name);
  }
  Arguments arguments;
  if (absl::Status status = arguments.Read(syntax, words); !status.ok()) return status;
  const size_t count = arguments.operands().size();
  if (!arguments.Has("--help") && (count < command.min_operands || count > command.max_operands)) {
    return absl::InvalidArgumentError(fmt::format("too {} arguments: expected {}; see --help",
                                                  count < command.min_operands ? "few" : "many", command.operands));
  }
  return arguments;
}

}  // namespace skein::admin

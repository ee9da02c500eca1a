#include "ops/aof_tool/arguments.h"

namespace skein::ops {
namespace {

std::vector<Option> WithCommonOptions(std::vector<Option> options) {
  options.push_back({"--json", "", "print JSON with stable names"});
  options.push_back({"--appenddirname", "NAME", "name of the AOF directory in DIR (default: appendonlydir)"});
  options.push_back({"--help", "", "show this help"});
  return options;
}

}  // namespace

std::string Help() {
  std::string text =
      "Usage: skein-aof COMMAND DIR [options]\n\n"
      "Inspects, verifies, repairs and converts the append-only files of a node. DIR is the node's dir, or the\n"
      "AOF directory inside it. Stop the node before you run a command that changes files.\n\nCommands:\n";
  for (const Command& command : Commands()) {
    std::string line = "  " + std::string(command.name);
    line.resize(12, ' ');
    text.append(line).append(command.summary).append("\n");
  }
  return text.append(
      "\n"
      "skein-aof COMMAND --help describes a command. Exit codes: 0 success; 1 failure (unreadable file, full disk);\n"
      "2 refused (corrupt data, directory in use, invalid arguments).\n");
}

std::string HelpOf(const Command& command) {
  std::string text = "Usage: skein-aof " + std::string(command.name) + " DIR [options]\n\n";
  text.append(command.about).append("\nOptions:\n");
  text.append(OptionsHelp(WithCommonOptions(command.options), /*name_width=*/24));
  text.append("\nExamples:\n");
  for (const std::string_view example : command.examples) text.append("  ").append(example).append("\n");
  return text;
}

absl::StatusOr<Arguments> Arguments::Parse(const Command& command, const std::vector<std::string>& words) {
  const OptionSyntax syntax{.options = WithCommonOptions(command.options),
                            .help_command = "skein-aof " + std::string(command.name) + " --help"};
  Arguments arguments;
  if (absl::Status status = arguments.Read(syntax, words); !status.ok()) return status;
  const std::vector<std::string>& dirs = arguments.operands();
  if (!dirs.empty() && dirs[0].empty()) return absl::InvalidArgumentError("DIR is empty");
  if (dirs.size() > 1) {
    return absl::InvalidArgumentError("one DIR is expected; '" + dirs[0] + "' and '" + dirs[1] + "' were given");
  }
  if (dirs.empty() && !arguments.help()) {
    return absl::InvalidArgumentError("DIR is missing: the node's dir, or the append-only folder");
  }
  return arguments;
}

}  // namespace skein::ops

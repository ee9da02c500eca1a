// What a subcommand of skein-admin declares, and its parsed command line.
#ifndef SKEIN_OPS_ADMIN_BASE_COMMAND_H_
#define SKEIN_OPS_ADMIN_BASE_COMMAND_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::admin {

class Arguments;
class Output;

struct Option {
  std::string name;   // "--batch"
  std::string value;  // what the help calls its value; empty for a flag
  std::string help;
};

struct Command {
  static constexpr size_t kAnyNumber = ~size_t{0};

  std::string name;
  std::string operands;  // for the help: "SOURCE TARGET"
  size_t min_operands = 0;
  size_t max_operands = 0;
  std::string summary;  // one line
  std::string about;    // paragraphs, with line ends
  // In addition to --json, --dry-run, --help and the options of AccessOptions(Side::kTarget).
  std::vector<Option> options;
  bool abbreviates = false;  // its own options and --dry-run may be shortened to a prefix that is unique among them
  std::vector<std::string> examples;
  // The caller prints a failure and exits with ExitCode().
  absl::Status (*run)(const Arguments& arguments, Output& output) = nullptr;
};

// 0 for OK. 2 for InvalidArgument, FailedPrecondition and DataLoss: refused arguments, configuration or data.
// 130 for Cancelled: interrupted by a signal. 1 for everything else.
int ExitCode(const absl::Status& status);
std::string Message(const absl::Status& status);

// Exit code 1 without a message, for a command whose output already says what is wrong.
inline absl::Status AlreadyReported() { return absl::UnknownError(""); }

// `invocation` is how the user has called it: "skein-admin status".
std::string HelpOf(const Command& command, std::string_view invocation);

// Options may precede or follow operands, as "--name VALUE" or "--name=VALUE". "--" ends the options. A word
// with one dash that is no option, such as "-1" or "-@all", is an operand.
class Arguments {
 public:
  // `words` follow the subcommand's name. All errors of this class are InvalidArgument.
  static absl::StatusOr<Arguments> Parse(const Command& command, const std::vector<std::string>& words);

  const std::vector<std::string>& operands() const { return operands_; }
  void set_operands(std::vector<std::string> operands) { operands_ = std::move(operands); }
  void Remove(std::string_view name) {
    std::erase_if(options_, [name](const auto& option) { return option.first == name; });
  }
  bool Has(std::string_view name) const;
  // The last value given.
  std::string Value(std::string_view name, std::string_view fallback = "") const;
  std::vector<std::string> Values(std::string_view name) const;
  absl::StatusOr<int64_t> Integer(std::string_view name, int64_t fallback, int64_t min, int64_t max) const;
  absl::StatusOr<double> Decimal(std::string_view name, double fallback, double min, double max) const;

  bool dry_run() const { return Has("--dry-run"); }

 private:
  std::vector<std::string> operands_;
  std::vector<std::pair<std::string, std::string>> options_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_COMMAND_H_

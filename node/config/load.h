// Reads the configuration of a process that starts: defaults, then the file, then standard input, then the command
// line; the later wins. Called once, before any thread exists.
#ifndef SKEIN_NODE_CONFIG_LOAD_H_
#define SKEIN_NODE_CONFIG_LOAD_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/config/config.h"
#include "node/config/tls_only.h"

namespace skein::node {

// What the command line asks for.
enum class LoadMode : uint8_t {
  kRun,
  kCheckConfig,  // --check-config: CheckAll(config), say so, exit 0 or 2
  kHelp,         // --help, -h: print HelpText(), exit 0
  kVersion,      // --version, -v: print VersionText(), exit 0
};

// `skein-node [file.conf] [-] [--name value ...] [--name=value] [--check-config | --help | --version]`.
// "-" reads directives from standard input. Errors are InvalidArgument with one line a person can act on:
// "/etc/skein.conf:12: …" or "command line: …"; the process exits with code 2. The combinations are checked
// (CheckCombinations), `dir` is made absolute and must be a folder that can be written. Nothing is changed outside.
// *mode is set in any case. argv is gflags' afterwards, and not changed. `warnings` (may be null): what is to be logged
// as such once there is a log.
absl::StatusOr<Config> LoadConfig(int argc, const char* const* argv, LoadMode* mode,
                                  std::vector<std::string>* warnings = nullptr);

// What LoadConfig has read in addition to the configuration file.
struct ConfigSource {
  std::string standard_input;
  std::vector<std::vector<std::string>> command_line;  // one entry for each directive
  DirectiveSet given;                                  // the directives that were named, also in files
  std::vector<std::string> files;                      // the configuration file and those that it includes
};

// Reads the directives that a restart with the same arguments would find now. It derives no defaults and checks no
// combinations. Any thread.
absl::StatusOr<Config> ReadConfigAgain(const Config& running);

// Reads directives from text, as of a file called `name` (for messages), on top of *config. Follows include. What
// cannot be had here stands in config->refusals until a later word takes it back.
absl::Status LoadText(std::string_view text, const std::string& name, Config* config);

// Makes `config` usable, or says why it is not: refusals, the folder (absolute then), the combinations. Writes the
// notes.
absl::Status FinishLoading(Config* config, std::vector<std::string>* warnings = nullptr);

// Generated from the table.
std::string HelpText();
std::string VersionText();

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_LOAD_H_

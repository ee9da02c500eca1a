#include "node/api/unsupported_commands.h"

#include <algorithm>

#include "node/util/words.h"

namespace skein::node {
namespace {

struct UnsupportedCommands {
  // Separated by spaces, in lower case. "a|b" is a subcommand, and "a.*" stands for all names with that prefix.
  std::string_view names;
  std::string_view reason;
};

constexpr UnsupportedCommands kUnsupported[] = {
    {"module|load module|loadex module|unload", "Skein does not support modules"},
    {"cf.* cms.* tdigest.* topk.*", "Skein does not support probabilistic types other than Bloom filters"},
    {"ft.*", "Skein does not support this search command"},
    {"ts.*", "Skein does not support time series"},
    {"arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop "
     "arring arscan arseek arset",
     "Skein does not support arrays"},
    {"vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
     "Skein does not support vector sets"},
    {"cluster|syncslots trimslots", "Skein does not support the internal slot migration commands of Redis and Valkey"},
    {"xidmprecord", "Skein does not support this internal command of Redis; use XADD with IDMP"},
    {"himport", "Skein does not support hash templates; use HSET"},
    {"backup", "Skein does not support this command of Redis; use skein-admin backup"},
    {"client|import-source", "Skein does not support the import mode of Valkey"},
};

}  // namespace

std::string_view UnsupportedReason(std::string_view name) {
  for (const UnsupportedCommands& row : kUnsupported) {
    for (std::string_view rest = row.names; !rest.empty();) {
      const std::string_view listed = rest.substr(0, rest.find(' '));
      rest.remove_prefix(std::min(listed.size() + 1, rest.size()));
      const size_t prefix = listed.find('*');
      if (IsWord(name.substr(0, prefix), listed.substr(0, prefix))) return row.reason;
    }
  }
  return {};
}

}  // namespace skein::node

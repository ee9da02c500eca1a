// The databases that a command names, for permissions and routing.
#ifndef SKEIN_NODE_API_DATABASE_ARGUMENTS_H_
#define SKEIN_NODE_API_DATABASE_ARGUMENTS_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "node/api/command.h"
#include "node/util/words.h"

namespace skein::node {

// The positions of the arguments that name databases.
inline std::vector<uint32_t> DatabaseArguments(std::string_view command, Args argv) {
  if (command == "select") return {1};
  if (command == "swapdb") return {1, 2};
  if (command == "move") return {2};
  std::vector<uint32_t> positions;
  for (uint32_t i = 3; command == "copy" && i + 1 < argv.size(); ++i) {
    if (IsWord(argv[i], "db")) positions.push_back(++i);
  }
  return positions;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_API_DATABASE_ARGUMENTS_H_

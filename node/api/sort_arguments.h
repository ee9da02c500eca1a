// Finds the arguments of SORT and SORT_RO that name other keys than the sorted one.
#ifndef SKEIN_NODE_API_SORT_ARGUMENTS_H_
#define SKEIN_NODE_API_SORT_ARGUMENTS_H_

#include <cstdint>
#include <string_view>

#include "node/api/command.h"
#include "node/util/words.h"

namespace skein::node {

// Each member is a position in the arguments, or 0 if there is no such argument.
struct SortArguments {
  uint32_t destination = 0;        // The last STORE counts.
  uint32_t first_get = 0;          // It may also be '#', which names no key.
  uint32_t first_key_pattern = 0;  // It belongs to BY or GET, and has a '*'.
};

// A pattern or a destination may itself be the name of an option.
inline SortArguments FindSortArguments(Args argv) {
  SortArguments found;
  for (uint32_t i = 2; i + 1 < argv.size(); ++i) {
    const bool get = IsWord(argv[i], "get");
    if (get || IsWord(argv[i], "by")) {
      ++i;
      if (get && found.first_get == 0) found.first_get = i;
      if (found.first_key_pattern == 0 && argv[i].find('*') != std::string_view::npos) found.first_key_pattern = i;
    } else if (IsWord(argv[i], "store")) {
      found.destination = ++i;
    } else if (IsWord(argv[i], "limit")) {
      i += 2;
    }
  }
  return found;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_API_SORT_ARGUMENTS_H_

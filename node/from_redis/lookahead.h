// Finds the keys of a primary's next commands before they run, so that their memory can be prefetched together.
#ifndef SKEIN_NODE_FROM_REDIS_LOOKAHEAD_H_
#define SKEIN_NODE_FROM_REDIS_LOOKAHEAD_H_

#include <cstddef>
#include <string_view>

#include "absl/functional/function_ref.h"

namespace skein::node {

inline constexpr size_t kLookaheadCommands = 32;

// Calls `fn` with the first argument, which is usually the key, of some whole commands at the start of `in`. Returns
// their size. It stops at malformed input, which CommandReader reports.
size_t LookAhead(std::string_view in, absl::FunctionRef<void(std::string_view)> fn);

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_LOOKAHEAD_H_

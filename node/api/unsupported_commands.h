// The commands of Redis and Valkey that are out of scope, each with the reason that its error gives.
#ifndef SKEIN_NODE_API_UNSUPPORTED_COMMANDS_H_
#define SKEIN_NODE_API_UNSUPPORTED_COMMANDS_H_

#include <string_view>

namespace skein::node {

// Empty if the name, in any case, is not listed.
std::string_view UnsupportedReason(std::string_view name);

inline constexpr char kSearchSpansShards[] =
    "ERR In a sharded cluster, a search command cannot be part of a transaction or script: send it by itself";

}  // namespace skein::node

#endif  // SKEIN_NODE_API_UNSUPPORTED_COMMANDS_H_

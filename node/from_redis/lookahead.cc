#include "node/from_redis/lookahead.h"

#include <vector>

#include "node/resp/resp.h"

namespace skein::node {

size_t LookAhead(std::string_view in, absl::FunctionRef<void(std::string_view)> fn) {
  // Larger commands gain nothing from being parsed twice.
  constexpr size_t kMostBytes = 16U << 10;
  in = in.substr(0, kMostBytes);
  RequestParser parser;
  PartialCommand partial;
  std::vector<std::string_view> argv;
  size_t seen = 0;
  for (size_t i = 0; i < kLookaheadCommands && in.substr(seen).starts_with('*'); ++i) {
    size_t size = 0;
    argv.clear();
    const ParseResult result = parser.ParseFresh(in.substr(seen), RespLimits(), &partial, &argv, &size);
    if (result == ParseResult::kError || result == ParseResult::kIncomplete) break;
    if (argv.size() > 1) fn(argv[1]);
    seen += size;
  }
  return seen;
}

}  // namespace skein::node

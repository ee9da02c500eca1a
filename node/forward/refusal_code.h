// Classifies an error by its code, the first word, which is part of the Redis protocol. No retry depends on the words
// after the code. Pure.
#ifndef SKEIN_NODE_FORWARD_REFUSAL_CODE_H_
#define SKEIN_NODE_FORWARD_REFUSAL_CODE_H_

#include <cstdint>
#include <string_view>
#include <utility>

namespace skein::node {

enum class RefusalCode : uint8_t {
  kFinal,  // another attempt would get the same error
  kMoved,
  kAsk,
  kTryAgain,
  kClusterDown,
  kNotReady,  // this node cannot run the command in its present role or state
};

// `error` has no leading '-'.
constexpr RefusalCode RefusalCodeOf(std::string_view error) {
  constexpr std::pair<std::string_view, RefusalCode> kCodes[] = {
      {"MOVED", RefusalCode::kMoved},        {"ASK", RefusalCode::kAsk},
      {"TRYAGAIN", RefusalCode::kTryAgain},  {"CLUSTERDOWN", RefusalCode::kClusterDown},
      {"LOADING", RefusalCode::kNotReady},   {"READONLY", RefusalCode::kNotReady},
      {"MASTERDOWN", RefusalCode::kNotReady}};
  const std::string_view first = error.substr(0, error.find_first_of(" \r"));
  for (const auto& [word, code] : kCodes) {
    if (word == first) return code;
  }
  return RefusalCode::kFinal;
}

constexpr bool IsRedirection(RefusalCode code) { return code == RefusalCode::kMoved || code == RefusalCode::kAsk; }
// Whether another node, or this one later, may accept a command that was refused before it started.
constexpr bool IsTemporary(RefusalCode code) { return code != RefusalCode::kFinal; }
// Whether the code also promises that a command has had no effect although it had started, like a blocked command whose
// slot moves. This does not hold for scripts, which can return any error.
constexpr bool IsTemporaryAfterStart(RefusalCode code) { return IsTemporary(code) && code != RefusalCode::kNotReady; }

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_REFUSAL_CODE_H_

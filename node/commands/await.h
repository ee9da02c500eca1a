// Helpers for blocking commands such as BLPOP.
#ifndef SKEIN_NODE_COMMANDS_AWAIT_H_
#define SKEIN_NODE_COMMANDS_AWAIT_H_

#include <cmath>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "node/api/call.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"

namespace skein::node {

// Parses fractional seconds into milliseconds. On failure, writes the error reply.
inline std::optional<int64_t> ParseTimeout(Call& call, std::string_view word) {
  const auto refuse = [&call](std::string_view why) {
    call.reply->Error(why);
    return std::nullopt;
  };
  // Most timeouts are integers, and strtold is slow.
  if (int64_t whole; ParseInt64(word, &whole) && whole >= 0 && whole <= INT32_MAX) return whole * 1000;
  long double seconds;
  if (!ParseLongDouble(word, &seconds)) return refuse("ERR timeout is not a float or out of range");
  const long double millis = std::ceil(seconds * 1000);
  if (millis > static_cast<long double>(INT64_MAX / 2)) return refuse("ERR timeout is out of range");
  if (millis < 0) return refuse("ERR timeout is negative");
  return static_cast<int64_t>(millis);
}

// Blocks the client on the keys. Returns false if it may not block; the caller then replies. `after`: Awaited::after.
inline bool Await(Call& call, std::optional<storage::ValueType> type, Args keys, int64_t timeout_ms,
                  std::vector<storage::StreamId> after = {}) {
  if (call.waiting == nullptr) return false;
  call.waiting->awaited = Awaited{type, static_cast<uint32_t>(keys.data() - call.argv.data()),
                                  static_cast<uint32_t>(keys.size()), timeout_ms, std::move(after)};
  return true;
}

// Calls `take(key, value)` for the first key that has a value. `as` is AsList or a similar function. Returns false,
// without replying, if no key has one.
template <typename As, typename F>
bool PopFirst(Call& call, Args keys, const As& as, const F& take) {
  for (const std::string_view name : keys) {
    const storage::Key key(name);
    bool refused;
    const auto value = as(call, FindToWrite(call, key), &refused);
    if (refused) return true;
    if (!value) continue;
    take(key, *value);
    return true;
  }
  return false;
}

// The same, but blocks the client if necessary, for up to `timeout`.
template <typename As, typename F>
void PopFirstOrWait(Call& call, storage::ValueType type, Args keys, std::string_view timeout, const As& as,
                    const F& take) {
  const std::optional<int64_t> timeout_ms = ParseTimeout(call, timeout);
  if (!timeout_ms) return;
  const bool again = call.waiting != nullptr && !call.waiting->written.empty();
  if (PopFirst(call, again ? call.waiting->written : keys, as, take)) return;
  if (!Await(call, type, keys, *timeout_ms)) return call.reply->NullArray();
  call.waiting->awaited->pops = true;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_AWAIT_H_

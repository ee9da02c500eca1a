// Translates effects (storage/FORMAT.md) into commands of Redis that have the same result. Thread: the shard's.
#ifndef SKEIN_NODE_TO_REDIS_EFFECT_COMMANDS_H_
#define SKEIN_NODE_TO_REDIS_EFFECT_COMMANDS_H_

#include <cstdint>
#include <string_view>

#include "node/to_redis/change_text.h"
#include "node/to_redis/dialect.h"
#include "storage/keyspace/entry.h"
#include "storage/shard/effect_rows.h"

namespace skein::node {

// An effect on a key, before it is applied.
struct KeyEffect {
  uint32_t db;
  storage::Verb verb;
  std::string_view key;
  ChangeText::Words words;       // the arguments after the key
  const storage::Entry* before;  // null if the key does not exist
  storage::UnixMillis now;
};

// The Dialect::version that the effect needs.
int VersionNeededBy(storage::Verb verb);
bool IsStreamEffect(storage::Verb verb);

// Returns false, and adds nothing, if no command has this result. The entire key must then be sent afterwards.
bool AddCommands(const KeyEffect& effect, const Dialect& dialect, ChangeText* out);
// AddCommands for the effects that IsStreamEffect accepts.
bool AddStreamCommands(const KeyEffect& effect, const Dialect& dialect, ChangeText* out);

// An argument that the shard has written as a number.
inline int64_t NumberInEffect(std::string_view word) {
  int64_t number = 0;
  storage::ParseCanonicalInteger(word, &number);
  return number;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_EFFECT_COMMANDS_H_

// A consumer group as the effects that create it. Any thread that may read the group.
#ifndef SKEIN_STORAGE_SHARD_GROUP_TEXT_H_
#define SKEIN_STORAGE_SHARD_GROUP_TEXT_H_

#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/consumer_group.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {

// Each effect has only a few pending entries, so it is quick to apply. `words` begin with the key.
void ForEachGroupEffect(std::string_view key, const ConsumerGroup& group,
                        absl::FunctionRef<void(Verb verb, std::span<const std::string_view> words)> fn);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_GROUP_TEXT_H_

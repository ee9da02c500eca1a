// The commands of Bloom filters. Their rows are in bloom.cc.
#ifndef SKEIN_NODE_COMMANDS_BLOOM_BLOOM_H_
#define SKEIN_NODE_COMMANDS_BLOOM_BLOOM_H_

#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "node/commands/module_key.h"

namespace skein::node {

inline constexpr storage::ModuleId kBloomModule = storage::ModuleId::kBloom;
inline constexpr std::string_view kNoBloomFilter = "ERR not found";

// The value of an entry that must be a filter. Otherwise nothing, and the reply is an error.
std::optional<std::string_view> RequireBloomFilter(Call& call, const storage::Entry* entry);

// bloom_write.cc
void RunBfAdd(Call& call);
void RunBfMadd(Call& call);
void RunBfInsert(Call& call);
void RunBfReserve(Call& call);
void RunBfLoadchunk(Call& call);
void RunBfLoad(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_BLOOM_BLOOM_H_

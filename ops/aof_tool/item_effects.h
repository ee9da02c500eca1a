// The effects that recreate a key of a base file.
#ifndef SKEIN_OPS_AOF_TOOL_ITEM_EFFECTS_H_
#define SKEIN_OPS_AOF_TOOL_ITEM_EFFECTS_H_

#include "absl/functional/function_ref.h"
#include "ops/aof_tool/effect.h"
#include "storage/rdb/item.h"

namespace skein::ops {

// The effect passed to `fn` is valid only during that call.
void ForEachEffect(const storage::RdbItem& item, absl::FunctionRef<void(const Effect&)> fn);

}  // namespace skein::ops

#endif  // SKEIN_OPS_AOF_TOOL_ITEM_EFFECTS_H_

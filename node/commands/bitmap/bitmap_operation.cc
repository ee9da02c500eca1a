// BITOP.
#include <algorithm>
#include <string>

#include "absl/container/inlined_vector.h"
#include "node/commands/bitmap/bitmap.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/working_memory.h"
#include "storage/algebra/bit_operation.h"
#include "storage/shard/formulas.h"

namespace skein::node {

void RunBitop(Call& call) {
  using storage::BitOperation;
  constexpr size_t kFirstSource = 3;
  const auto operations = storage::BitOperations();
  const auto operation =
      std::ranges::find_if(operations, [&call](const BitOperation& o) { return IsWord(call.argv[1], o.name); });
  if (operation == operations.end()) return call.reply->SyntaxError();
  const Args keys = call.argv.subspan(kFirstSource);
  if (!operation->Takes(keys.size())) {
    const char* const wanted =
        operation->arity == BitOperation::kOne ? "a single source key." : "at least two source keys.";
    return call.reply->Error("ERR BITOP " + std::string(operation->name) + " must be called with " + wanted);
  }

  absl::InlinedVector<const storage::Entry*, 8> sources;
  for (size_t i = kFirstSource; i < call.argv.size(); ++i) {
    const storage::Entry* const source = sources.emplace_back(FindToRead(call, call.key(i)));
    if (source != nullptr && !CheckString(call, *source)) return;
  }
  const size_t size = storage::BitopSize(sources);
  // A long result exists up to three times: in a buffer, in the log and in the keyspace.
  if (size != 0 && !CheckWorkingMemory(call, 3 * size)) return;
  storage::StoreBitOperation(*call.shard, {call.caller.db, call.key(2)}, *operation, {keys, sources});
  call.reply->Integer(static_cast<int64_t>(size));
}

}  // namespace skein::node

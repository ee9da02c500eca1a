// The rows of the bitmap commands, and the checks that they share.
#include "node/commands/bitmap/bitmap.h"

#include <algorithm>

#include "node/commands/families.h"
#include "node/commands/key_specs.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/working_memory.h"
#include "node/config/config.h"
#include "storage/base/limits.h"

namespace skein::node {
namespace {

constexpr KeySpec kBitfieldKey[] = {
    {.flags = KeySpec::kRw | KeySpec::kAccess | KeySpec::kUpdate | KeySpec::kVariableFlags,
     .notes = "Read-only if all operations are GET"}};
constexpr KeySpec kBitopKeys[] = {{.flags = KeySpec::kOw | KeySpec::kUpdate, .index = 2},
                                  {.flags = KeySpec::kRo | KeySpec::kAccess, .index = 3, .last_key = -1}};

constexpr CommandSpec kBitmapCommands[] = {
    OnKeys("setbit", 4, kFlagWrite | kFlagDenyOom, kAclBitmap, RunSetbit, kKeyRwAccessUpdate),
    OnKeys("getbit", 3, kFlagReadonly | kFlagFast, kAclBitmap, RunGetbit, kKeyRoAccess),
    OnKeys("bitcount", -2, kFlagReadonly, kAclBitmap, RunBitcount, kKeyRoAccess),
    OnKeys("bitpos", -3, kFlagReadonly, kAclBitmap, RunBitpos, kKeyRoAccess),
    OnKeys("bitop", -4, kFlagWrite | kFlagDenyOom, kAclBitmap, RunBitop, kBitopKeys),
    OnKeys("bitfield", -2, kFlagWrite | kFlagDenyOom, kAclBitmap, RunBitfield, kBitfieldKey),
    OnKeys("bitfield_ro", -2, kFlagReadonly | kFlagFast, kAclBitmap, RunBitfieldRo, kKeyRoAccess),
};

}  // namespace

std::span<const CommandSpec> BitmapCommands() { return kBitmapCommands; }

std::optional<uint64_t> ParseBitOffset(Call& call, std::string_view word, unsigned field_width) {
  const bool counts_fields = field_width != 0 && word.starts_with('#');
  if (counts_fields) word.remove_prefix(1);
  // A field that starts in the last permitted byte may extend eight bytes beyond it.
  const uint64_t bytes = std::min(call.config->proto_max_bulk_len, storage::kMaxString - 8);
  int64_t number = 0;
  uint64_t offset = 0;
  if (ParseInt64(word, &number) && !__builtin_mul_overflow(number, counts_fields ? field_width : 1, &offset) &&
      offset / 8 < bytes) {
    return offset;
  }
  call.reply->Error("ERR bit offset is not an integer or out of range");
  return std::nullopt;
}

bool CheckBitmapGrowth(Call& call, const storage::Entry* entry, uint64_t size) {
  const uint64_t old_size = entry == nullptr ? 0 : entry->string_size();
  return size <= old_size || CheckWorkingMemory(call, size - old_size);
}

}  // namespace skein::node

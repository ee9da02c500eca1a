#include "storage/shard/string_runs.h"

#include <array>
#include <cstring>

#include "storage/keyspace/entry_ops.h"
#include "storage/log/effect.h"
#include "storage/shard/string_effects.h"
#include "storage/shard/write_context.h"

namespace skein::storage {
namespace {

// Strings are examined in cells. An effect takes about as long as logging and storing one, so shorter gaps do not end a
// run.
constexpr size_t kCellBytes = 256;

bool IsZeroCell(std::string_view text, size_t offset) {
  static constexpr std::array<char, kCellBytes> kZeros = {};
  const std::string_view cell = text.substr(offset, kCellBytes);
  return std::memcmp(cell.data(), kZeros.data(), cell.size()) == 0;
}

}  // namespace

std::optional<std::vector<StringRun>> SparseRuns(std::string_view text, size_t key_size) {
  std::vector<StringRun> runs;
  size_t cost = 0;
  for (size_t at = 0; at < text.size(); at += kCellBytes) {
    if (IsZeroCell(text, at)) continue;
    const size_t begin = text.find_first_not_of('\0', at);
    cost += key_size;
    do {
      cost += kCellBytes;
      if (cost > text.size() / 2) return std::nullopt;
      at += kCellBytes;
    } while (at < text.size() && !IsZeroCell(text, at));
    runs.push_back({begin, text.substr(begin, text.find_last_not_of('\0', at - 1) + 1 - begin)});
  }
  return runs;
}

bool StoreSparseString(WriteContext& context, uint32_t db, const Key& key, std::string_view value, UnixMillis expire_at,
                       std::string_view event) {
  if (value.size() <= kBlobLimit || !context.RecordsEffects()) return false;
  const std::optional<std::vector<StringRun>> runs = SparseRuns(value, key.bytes.size());
  if (!runs) return false;
  const uint64_t changes = context.effect_log().changes();
  SetString(context, db, key, "", expire_at, event);
  SetRange(context, db, key, value.size() - 1, kZeroByte, kSilentEvent);
  for (const StringRun& run : *runs) SetRange(context, db, key, run.offset, run.bytes, kSilentEvent);
  context.effect_log().CountAsOneChange(changes);
  return true;
}

}  // namespace skein::storage

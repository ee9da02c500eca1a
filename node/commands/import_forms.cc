#include "node/commands/import_forms.h"

#include <vector>

#include "node/api/unsupported_commands.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "storage/import/skip_log.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/shard.h"

namespace skein::node {
namespace {

bool ParseLoggedSlot(std::string_view word, int64_t* slot) {
  return ParseInt64(word, slot) && *slot >= 0 && *slot < storage::kSlots;
}

void DeleteSlotKeys(storage::Shard& shard, int64_t number) {
  const auto slot = static_cast<uint16_t>(number);
  for (uint32_t db = 0; db < shard.databases(); ++db) {
    std::vector<std::string> keys;
    shard.KeysInSlot(db, slot, SIZE_MAX, [&keys](std::string_view key) { keys.emplace_back(key); });
    for (const std::string& key : keys) shard.Delete(db, storage::Key(key), "del", /*lazy=*/true);
  }
}

}  // namespace

// TRIMSLOTS RANGES count first last ...
void RunLoggedTrimslots(Call& call) {
  const Args words = call.argv.subspan(3);
  std::vector<int64_t> bounds(words.size());
  bool valid = IsWord(call.argv[1], "ranges") && words.size() % 2 == 0;
  for (size_t i = 0; valid && i < words.size(); ++i) valid = ParseLoggedSlot(words[i], &bounds[i]);
  if (!valid || call.argv[2] != std::to_string(words.size() / 2)) return call.reply->SyntaxError();
  for (size_t i = 0; i < bounds.size(); i += 2) {
    for (int64_t slot = bounds[i]; slot <= bounds[i + 1]; ++slot) DeleteSlotKeys(*call.shard, slot);
  }
  call.reply->Ok();
}

void RunLoggedCluster(Call& call) {
  // These tell which slots are migrating. The keys come and go by separate commands.
  if (IsWord(call.argv[1], "syncslots") || IsWord(call.argv[1], "setslot")) return call.reply->Ok();
  int64_t slot = 0;
  if (!IsWord(call.argv[1], "flushslot") || !ParseLoggedSlot(call.argv[2], &slot)) return call.reply->SyntaxError();
  DeleteSlotKeys(*call.shard, slot);
  call.reply->Ok();
}

absl::Status UnknownLoggedCommand(Args argv) {
  const std::string_view reason = argv.size() < 2 ? std::string_view() : UnsupportedReason(argv[0]);
  if (reason.empty()) return absl::UnimplementedError("this version does not know it");
  return storage::UnsupportedKeyError(argv[1], reason);
}

std::optional<UnsupportedTarget> TargetOfRestore(uint32_t db, Args argv) {
  if (!IsWord(argv[0], "restore") && !IsWord(argv[0], "restore-asking")) return std::nullopt;
  storage::PayloadStorage decoded;
  const absl::Status status = storage::DecodeDumpPayload(argv[3], &decoded).status();
  if (!absl::IsUnimplemented(status)) return std::nullopt;
  return UnsupportedTarget{db, argv[1], std::string(status.message())};
}

std::optional<UnsupportedTarget> TargetOfSkippedSource(uint32_t db, Args argv) {
  if (!IsWord(argv[0], "rename") && !IsWord(argv[0], "renamenx") && !IsWord(argv[0], "copy")) return std::nullopt;
  for (size_t i = 3; i + 1 < argv.size(); ++i) {
    int64_t number = 0;
    if (IsWord(argv[i], "db") && ParseInt64(argv[i + 1], &number)) db = static_cast<uint32_t>(number);
  }
  return UnsupportedTarget{db, argv[2], "its value comes from a skipped key"};
}

}  // namespace skein::node

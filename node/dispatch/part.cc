#include "node/dispatch/part.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/api/refusals.h"

namespace skein::node {

const char* Part::Load(ClientSession& s, Args words, uint32_t db, bool original, CommandInfos& infos,
                       const Config& config) {
  const std::optional<std::vector<PartRequest::Piece>> parsed = PartRequest::ParsePieces(words);
  if (!parsed.has_value()) return "ERR Another node has sent a malformed part";
  size_t bytes = 0;
  for (const std::string_view word : words) bytes += word.size();
  if (!s.Reserve(transaction.queued.buffer(), bytes)) return kOutOfMemory;
  transaction.db = db;
  pieces.reserve(parsed->size());
  std::vector<uint32_t> positions;
  for (const auto& [argv, condition, independent] : *parsed) {
    Prepared p{};
    Prepare(argv, original ? infos.FindOriginal(argv) : infos.Find(argv), /*authenticated=*/true, db, config,
            /*shards=*/1, &positions, &p);
    if (!p.recognized()) return "ERR unknown command on the node that owns the key: give all nodes the same commands";
    if (p.kind == Prepared::Kind::kCrossSlot) return kCrossSlot;
    transaction.queued.Add(p.info, argv, p.key_index, p.slot);
    pieces.push_back({condition, independent});
  }
  return nullptr;
}

void Part::Skip(std::string_view numbers) {
  for (const absl::string_view number : absl::StrSplit(absl::string_view(numbers.data(), numbers.size()), ',')) {
    if (uint32_t condition = 0; absl::SimpleAtoi(number, &condition) && condition != 0) skipped.insert(condition);
  }
}

std::string Part::SkippedText() const { return absl::StrJoin(skipped, ","); }

void Part::AddWatchedKeys(const CommandSpec& watch) {
  for (ShardHost* const host : plan.hosts) {
    host->watched().ForEachKey(transaction.watch_id, [&](std::string_view name, uint16_t slot) {
      WatchedKey& key = watched_.emplace_back(WatchedKey{std::string(name), slot, &watch});
      key.argv[0] = watch.name;
      key.argv[1] = key.name;
    });
  }
}

std::span<const ShardWork> Part::DivideBySlot(const ShardWork& work) {
  std::vector<std::pair<uint16_t, QueuedCall>> calls;
  calls.reserve(plan.calls.size() + watched_.size());
  for (size_t i = 0; i < plan.calls.size(); ++i) {
    const QueuedCommands::Command& command = transaction.queued.commands()[i];
    if (command.key_index >= 0) calls.emplace_back(command.slot, plan.calls[i]);
  }
  for (const WatchedKey& key : watched_) calls.emplace_back(key.slot, QueuedCall{key.spec, key.argv});
  std::ranges::sort(calls, {}, &decltype(calls)::value_type::first);
  calls_by_slot_.reserve(calls.size());
  by_slot_.reserve(calls.size());
  for (size_t begin = 0, end = 0; begin < calls.size(); begin = end) {
    bool has_script = false;
    for (; end < calls.size() && calls[end].first == calls[begin].first; ++end)
      has_script |= RunsScript(*calls_by_slot_.emplace_back(calls[end].second).spec);
    ShardWork& one = by_slot_.emplace_back(work);
    one.slot = calls[begin].first;
    one.queued = std::span(calls_by_slot_).subspan(begin);
    one.writes_undeclared &= has_script;
    if (one.reach == Reach::kSlot && !has_script) one.reach = Reach::kNamedKeys;
  }
  return by_slot_;
}

bool Part::MayBePrepared() const {
  return covers_all() || std::ranges::all_of(transaction.queued.commands(), [](const QueuedCommands::Command& command) {
           return command.key_index >= 0 && !command.info->script;
         });
}

void Part::ForEachTestedKey(absl::FunctionRef<void(uint32_t, std::string_view, uint16_t)> fn) const {
  std::vector<uint32_t> positions;
  for (size_t i = 0; i < pieces.size(); ++i) {
    positions.clear();
    if (pieces[i].condition != 0) FindKeys(*plan.calls[i].spec, plan.calls[i].argv, &positions);
    for (const uint32_t at : positions)
      fn(transaction.db, plan.calls[i].argv[at], transaction.queued.commands()[i].slot);
  }
}

std::string Part::PrepareNote(storage::PendingTransactions::Part head, const ShardSet& shards,
                              const ShardHost& host) const {
  std::vector<std::string_view> written, read, commands;
  std::vector<uint32_t> positions;
  for (const ShardWork& work : by_slot_) {
    if (&shards.OfSlot(work.slot) != &host) continue;
    for (const QueuedCall& call : work.queued) {
      positions.clear();
      FindKeys(*call.spec, call.argv, &positions);
      for (const uint32_t i : positions)
        ((call.spec->flags & kFlagWrite) != 0 ? written : read).push_back(call.argv[i]);
    }
  }
  if (written.empty() && read.empty() && !covers_all()) return "";
  const bool has_commands = &shards.OfSlot(covers_all() ? 0 : by_slot_.front().slot) == &host;
  std::deque<std::string> piece_heads;
  for (size_t i = 0; i < plan.calls.size() && has_commands; ++i) {
    const auto& [spec, argv] = plan.calls[i];
    commands.push_back(
        piece_heads.emplace_back(PartRequest::PieceHead({argv, pieces[i].condition, pieces[i].independent})));
    // A successor may have renamed the command.
    commands.emplace_back(spec->parent != nullptr ? spec->parent : spec->name);
    commands.insert(commands.end(), argv.begin() + 1, argv.end());
  }
  head.written = written;
  head.read = read;
  head.commands = commands;
  return storage::PendingTransactions::PrepareNote(head);
}

}  // namespace skein::node

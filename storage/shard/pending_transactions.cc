#include "storage/shard/pending_transactions.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "storage/base/resp_array.h"
#include "storage/base/slot.h"
#include "storage/log/record.h"

namespace skein::storage {
namespace {

constexpr char kPrepareMark = 'P', kDecideMark = 'D', kRunMark = 'R', kEndMark = 'E';
constexpr size_t kPartHeadWords = 7;

std::string TransactionNote(char mark, const std::vector<std::string_view>& words) {
  std::string note(1, mark);
  AppendResp(words, &note);
  return note;
}

bool SplitTransactionNote(std::string_view note, std::vector<std::string_view>* words) {
  note.remove_prefix(1);
  return TakeResp(&note, words);
}

template <typename Number>
bool ParseNoteNumber(std::string_view word, Number* number) {
  return absl::SimpleAtoi({word.data(), word.size()}, number);
}

}  // namespace

std::string PendingTransactions::PrepareNote(const Part& part) {
  const std::string numbers[] = {std::to_string(part.patience_ms), std::to_string(part.time), std::to_string(part.db),
                                 std::to_string(part.written.size()), std::to_string(part.read.size())};
  std::vector<std::string_view> words{part.id, part.decider};
  words.insert(words.end(), std::begin(numbers), std::end(numbers));
  for (const Words more : {part.written, part.read, part.commands}) words.insert(words.end(), more.begin(), more.end());
  return TransactionNote(kPrepareMark, words);
}

std::string PendingTransactions::DecideNote(const Decision& decision) {
  return TransactionNote(kDecideMark, {decision.id, decision.participants, decision.skipped});
}

std::string PendingTransactions::EndNote(Words ids) { return TransactionNote(kEndMark, {ids.begin(), ids.end()}); }

std::string PendingTransactions::RunNote(std::string_view id) { return TransactionNote(kRunMark, {id}); }

std::pair<PendingTransactions::Step, std::string_view> PendingTransactions::StepOf(std::string_view note) {
  const Step step = note.starts_with(kPrepareMark)  ? Step::kPrepare
                    : note.starts_with(kDecideMark) ? Step::kDecide
                    : note.starts_with(kRunMark)    ? Step::kRun
                                                    : Step::kOther;
  std::vector<std::string_view> words;
  if (step == Step::kOther || !SplitTransactionNote(note, &words) || words.empty()) return {Step::kOther, {}};
  return {step, words.front()};
}

uint32_t PendingTransactions::CountParts(std::string_view id) {
  uint32_t parts = 0;
  return ParseNoteNumber(id.substr(id.rfind('-') + 1), &parts) ? parts : 0;
}

std::vector<std::string_view> PendingTransactions::NotesIn(std::string_view encoded) {
  std::vector<std::string_view> notes;
  if (!TakeResp(&encoded, &notes)) notes.clear();
  return notes;
}

std::string PendingTransactions::EndAllNote() const {
  std::vector<std::string_view> ids;
  for (const auto& [id, noted] : parts_) ids.push_back(id);
  for (const auto& [id, noted] : decisions_) ids.push_back(id);
  return EndNote(ids);
}

void PendingTransactions::Apply(std::string_view note) {
  if (note.starts_with(kPrepareMark)) return Prepare(note);
  if (note.starts_with(kDecideMark)) return Decide(note);
  std::vector<std::string_view> ids;
  if ((!note.starts_with(kEndMark) && !note.starts_with(kRunMark)) || !SplitTransactionNote(note, &ids)) return;
  for (const std::string_view id : ids) End(id);
}

void PendingTransactions::Prepare(std::string_view note) {
  auto noted = std::make_unique<Noted<Part>>();
  noted->note = note;
  if (!SplitTransactionNote(noted->note, &noted->words) || noted->words.size() < kPartHeadWords) return;
  const Words head = noted->words, rest = head.subspan(kPartHeadWords);
  Part& part = noted->value;
  uint32_t written = 0, read = 0;
  if (!ParseNoteNumber(head[2], &part.patience_ms) || !ParseNoteNumber(head[3], &part.time) ||
      !ParseNoteNumber(head[4], &part.db) || !ParseNoteNumber(head[5], &written) || !ParseNoteNumber(head[6], &read) ||
      uint64_t{written} + read > rest.size() || parts_.contains(head[0])) {
    return;
  }
  part.id = head[0];
  part.decider = head[1];
  part.written = rest.first(written);
  part.read = rest.subspan(written, read);
  part.commands = rest.subspan(size_t{written} + read);
  CountLocks(part, 1);
  ++total_;
  parts_.try_emplace(head[0], std::move(noted));
}

void PendingTransactions::Decide(std::string_view note) {
  auto noted = std::make_unique<Noted<Decision>>();
  noted->note = note;
  if (!SplitTransactionNote(noted->note, &noted->words) || noted->words.size() != 3) return;
  const Decision& decision = noted->value = {noted->words[0], noted->words[1], noted->words[2]};
  ++total_;
  decisions_.try_emplace(std::string_view(decision.id), std::move(noted));
}

void PendingTransactions::End(std::string_view id) {
  decisions_.erase(id);
  const auto found = parts_.find(id);
  if (found == parts_.end()) return;
  CountLocks(found->second->value, -1);
  parts_.erase(found);
}

void PendingTransactions::CountLocks(const Part& part, int change) {
  const auto count = [&](auto& table, auto entry, bool write) {
    entry->second.holders += change;
    entry->second.writers += write ? change : 0;
    if (entry->second.holders == 0) table.erase(entry);
  };
  if (part.locks_all()) all_ = {.holders = all_.holders + change, .since = all_.holders == 0 ? part.time : all_.since};
  for (const bool write : {true, false}) {
    for (const std::string_view key : write ? part.written : part.read) {
      auto lock = locks_.find(key);
      if (lock == locks_.end()) {
        auto name = std::make_unique<const std::string>(key);
        const std::string_view view = *name;
        lock = locks_.emplace(view, Lock{.since = part.time, .key = std::move(name)}).first;
      }
      count(locks_, lock, write);
      count(slots_, slots_.try_emplace(KeySlot(part.db, key), Lock{.since = part.time}).first, write);
    }
  }
}

std::string PendingTransactions::Encode() const {
  std::vector<std::string_view> notes;
  for (const auto& [id, noted] : parts_) notes.push_back(noted->note);
  for (const auto& [id, noted] : decisions_) notes.push_back(noted->note);
  std::string encoded;
  if (!notes.empty()) AppendResp(notes, &encoded);
  return encoded;
}

void PendingTransactions::Load(std::string_view encoded) {
  *this = {};
  for (const std::string_view note : NotesIn(encoded)) Apply(note);
}

void PendingTransactions::ForEachPart(absl::FunctionRef<void(const Part&)> fn) const {
  for (const auto& [id, noted] : parts_) fn(noted->value);
}

void PendingTransactions::ForEachDecision(absl::FunctionRef<void(const Decision&)> fn) const {
  for (const auto& [id, noted] : decisions_) fn(noted->value);
}

bool PendingTransactions::HasStuckPart(UnixMillis now) const {
  return std::ranges::any_of(parts_, [now](const auto& entry) {
    const Part& part = entry.second->value;
    return (now - part.time) / 2 > part.patience_ms;
  });
}

bool PendingTransactions::HasPreparedFlush() const {
  return std::ranges::any_of(
      parts_, [](const auto& entry) { return entry.second->value.locks_all() && CountParts(entry.first) != 0; });
}

std::optional<UnixMillis> PendingTransactions::KeyLockedSince(std::string_view key, bool write) const {
  if (all_.holders != 0) return all_.since;
  const auto found = locks_.find(key);
  if (found == locks_.end() || (!write && found->second.writers == 0)) return std::nullopt;
  return found->second.since;
}

std::optional<UnixMillis> PendingTransactions::SlotLockedSince(uint16_t slot) const {
  if (all_.holders != 0) return all_.since;
  const auto found = slots_.find(slot);
  return found == slots_.end() ? std::nullopt : std::optional(found->second.since);
}

std::optional<UnixMillis> PendingTransactions::OldestLock() const {
  std::optional<UnixMillis> oldest;
  ForEachPart([&](const Part& part) { oldest = std::min(oldest.value_or(part.time), part.time); });
  return oldest;
}

}  // namespace skein::storage

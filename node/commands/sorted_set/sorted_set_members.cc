// The commands on members that the client names, and ZSCAN.
#include <cmath>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "node/commands/element_scan.h"
#include "node/commands/parse.h"
#include "node/commands/sorted_set/sorted_set.h"
#include "node/commands/sorted_set/sorted_set_add.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "node/util/buffer.h"
#include "storage/shard/sorted_set_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::ScoredMember;
using storage::SortedSet;

// ---- ZADD and ZINCRBY ----------------------------------------------------------------------------------------------

// Whether the word is an option; if so, sets it.
bool ReadAddOption(std::string_view word, AddOptions* options) {
  struct Row {
    const char* word;
    bool AddOptions::*option;
  };
  static constexpr Row kRows[] = {{"nx", &AddOptions::only_new},      {"xx", &AddOptions::only_present},
                                  {"ch", &AddOptions::count_changed}, {"incr", &AddOptions::increment},
                                  {"gt", &AddOptions::only_greater},  {"lt", &AddOptions::only_less}};
  for (const Row& row : kRows) {
    if (!IsWord(word, row.word)) continue;
    options->*row.option = true;
    return true;
  }
  return false;
}

// The error for these options with so many members, or null.
const char* CheckAddOptions(const AddOptions& options, size_t members) {
  if (options.only_new && options.only_present) return "ERR XX and NX options at the same time are not compatible";
  if (int{options.only_new} + int{options.only_greater} + int{options.only_less} > 1) {
    return "ERR GT, LT, and/or NX options at the same time are not compatible";
  }
  if (options.increment && members > 1) return "ERR INCR option supports a single increment-element pair";
  return nullptr;
}

// Whether a member with the score `old` takes the new score.
bool TakesScore(const AddOptions& options, double old, double score) {
  return !options.only_new && !(options.only_greater && score <= old) && !(options.only_less && score >= old);
}

// What a command is about to change: members with their last scores, each once.
class Additions {
 public:
  Additions(const std::optional<SortedSet>& set, size_t members) : set_(set), many_(members > 1) {}

  // The score that the member has by now.
  bool Find(std::string_view member, double* score) const {
    if (const auto at = places_.find(member); at != places_.end()) {
      *score = members_[at->second].score;
      return true;
    }
    return set_ && set_->Find(member, score);
  }
  void Set(const ScoredMember& member) {
    if (many_) {
      const auto [at, is_new] = places_.try_emplace(member.member, members_.size());
      if (!is_new) {
        members_[at->second].score = member.score;
        return;
      }
    }
    members_.push_back(member);
  }
  std::span<const ScoredMember> members() const { return members_; }

 private:
  const std::optional<SortedSet>& set_;
  const bool many_;
  absl::InlinedVector<ScoredMember, 4> members_;
  absl::flat_hash_map<std::string_view, size_t> places_;
};

void Add(Call& call, AddOptions options) {
  size_t first = 2;
  while (first < call.argv.size() && ReadAddOption(call.argv[first], &options)) ++first;
  const Args words = call.argv.subspan(first);
  if (words.empty() || words.size() % 2 != 0) return call.reply->SyntaxError();
  if (const char* const wrong = CheckAddOptions(options, words.size() / 2)) return call.reply->Error(wrong);
  absl::InlinedVector<ScoredMember, 4> members(words.size() / 2);
  for (size_t i = 0; i < members.size(); ++i) {
    members[i].member = words[2 * i + 1];
    if (!ParseDouble(words[2 * i], &members[i].score)) return call.reply->Error("ERR value is not a valid float");
  }
  AddToSortedSet(call, options, members);
}

void Rank(Call& call, bool from_last) {
  if (call.argv.size() > 4) return WrongArity(*call.spec, call.reply);
  const bool with_score = call.argv.size() == 4;
  if (with_score && !IsWord(call.argv[3], "withscore")) return call.reply->SyntaxError();
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  const std::string_view member = call.argv[2];
  double score;
  if (!set || !set->Find(member, &score)) return with_score ? call.reply->NullArray() : call.reply->Null();
  const uint64_t before = set->CountBefore(storage::SortedBound::Before({member, score}));
  if (with_score) call.reply->Array(2);
  call.reply->Integer(static_cast<int64_t>(from_last ? set->size() - 1 - before : before));
  if (with_score) call.reply->Double(score);
}

void ReplyScore(Call& call, const std::optional<SortedSet>& set, std::string_view member) {
  double score;
  if (!set || !set->Find(member, &score)) return call.reply->Null();
  call.reply->Double(score);
}

}  // namespace

void AddToSortedSet(Call& call, const AddOptions& options, std::span<const ScoredMember> members) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  Additions additions(set, members.size());
  int64_t added = 0, changed = 0;
  bool taken = false;  // of the last one
  double score = 0;
  for (const auto& [member, given] : members) {
    score = given;
    double old;
    if (!additions.Find(member, &old)) {
      taken = !options.only_present;
      if (!taken) continue;
      ++added;
    } else {
      if (options.increment && !options.only_new) score += old;
      if (std::isnan(score)) return call.reply->Error("ERR resulting score is not a number (NaN)");
      taken = TakesScore(options, old, score);
      if (!taken || score == old) continue;
      ++changed;
    }
    additions.Set({member, score});
  }
  storage::SortedSetAdd(call.shard->context(), call.caller.db, key, additions.members(),
                        options.increment ? "zincr" : "zadd");
  if (!options.increment) return call.reply->Integer(options.count_changed ? added + changed : added);
  if (!taken) return call.reply->Null();
  call.reply->Double(score);
}

void RunZadd(Call& call) { Add(call, {}); }
void RunZincrby(Call& call) { Add(call, {.increment = true}); }

void RunZrem(Call& call) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!set) return call.reply->Integer(0);
  const uint64_t gone =
      storage::SortedSetRemove(call.shard->context(), call.caller.db, key, call.argv.subspan(2), "zrem");
  call.reply->Integer(static_cast<int64_t>(gone));
}

// ---- Reading -------------------------------------------------------------------------------------------------------

void RunZcard(Call& call) {
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (!refused) call.reply->Integer(set ? static_cast<int64_t>(set->size()) : 0);
}

void RunZscore(Call& call) {
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (!refused) ReplyScore(call, set, call.argv[2]);
}

void RunZmscore(Call& call) {
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  call.reply->Array(call.argv.size() - 2);
  for (const std::string_view member : call.argv.subspan(2)) ReplyScore(call, set, member);
}

void RunZrank(Call& call) { Rank(call, /*from_last=*/false); }
void RunZrevrank(Call& call) { Rank(call, /*from_last=*/true); }

void RunZscan(Call& call) {
  ElementScan scan;
  if (!scan.ReadCursor(call)) return;
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  if (!set) return scan.Reply(call, 0, 0, {});  // whatever the other words are
  if (!scan.ReadOptions(call, "noscores")) return;
  Buffer found;
  // Scores are bulk strings here, also in RESP3.
  ReplyWriter members = call.reply->Nested(&found, /*resp=*/2);
  size_t total = 0;
  const uint64_t next = set->Scan(scan.position(), scan.count(), [&](const ScoredMember& member) {
    if (!scan.Wants(member.member)) return;
    members.Bulk(member.member);
    if (scan.values()) members.Double(member.score);
    total += scan.values() ? 2 : 1;
  });
  scan.Reply(call, next, total, found);
}

}  // namespace skein::node

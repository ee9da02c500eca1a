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
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "node/util/buffer.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::ScoredMember;
using storage::SortedSet;

// ---- ZADD and ZINCRBY ----------------------------------------------------------------------------------------------

struct AddOptions {
  bool only_new = false, only_present = false;    // NX, XX
  bool only_greater = false, only_less = false;   // GT, LT
  bool count_changed = false, increment = false;  // CH, INCR

  // Whether the word is one of them.
  bool Read(std::string_view word) {
    struct Row {
      const char* word;
      bool AddOptions::*option;
    };
    static constexpr Row kRows[] = {{"nx", &AddOptions::only_new},      {"xx", &AddOptions::only_present},
                                    {"ch", &AddOptions::count_changed}, {"incr", &AddOptions::increment},
                                    {"gt", &AddOptions::only_greater},  {"lt", &AddOptions::only_less}};
    for (const Row& row : kRows) {
      if (!IsWord(word, row.word)) continue;
      this->*row.option = true;
      return true;
    }
    return false;
  }
  // What is wrong with them for so many members; null: nothing.
  const char* Check(size_t members) const {
    if (only_new && only_present) return "ERR XX and NX options at the same time are not compatible";
    if ((only_greater && only_new) || (only_less && only_new) || (only_greater && only_less)) {
      return "ERR GT, LT, and/or NX options at the same time are not compatible";
    }
    if (increment && members > 1) return "ERR INCR option supports a single increment-element pair";
    return nullptr;
  }
  // Whether a member that has this score takes the other one.
  bool Takes(double old, double score) const {
    return !only_new && !(only_greater && score <= old) && !(only_less && score >= old);
  }
};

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
  while (first < call.argv.size() && options.Read(call.argv[first])) ++first;
  const Args words = call.argv.subspan(first);
  if (words.empty() || words.size() % 2 != 0) return call.reply->SyntaxError();
  if (const char* const wrong = options.Check(words.size() / 2)) return call.reply->Error(wrong);
  absl::InlinedVector<double, 4> scores(words.size() / 2);
  for (size_t i = 0; i < scores.size(); ++i) {
    if (!ParseDouble(words[2 * i], &scores[i])) return call.reply->Error("ERR value is not a valid float");
  }
  const Key key = call.key(1);
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToWrite(call, key), &refused);
  if (refused || !MayLogNew(call)) return;
  Additions additions(set, scores.size());
  int64_t added = 0, changed = 0;
  bool taken = false;  // of the last one
  double score = 0;
  for (size_t i = 0; i < scores.size(); ++i) {
    const std::string_view member = words[2 * i + 1];
    score = scores[i];
    double old;
    if (!additions.Find(member, &old)) {
      taken = !options.only_present;
      if (!taken) continue;
      ++added;
    } else {
      if (options.increment && !options.only_new) score += old;
      if (std::isnan(score)) return call.reply->Error("ERR resulting score is not a number (NaN)");
      taken = options.Takes(old, score);
      if (!taken || score == old) continue;
      ++changed;
    }
    additions.Set({member, score});
  }
  call.shard->SortedSetAdd(call.caller.db, key, additions.members(), options.increment ? "zincr" : "zadd");
  if (!options.increment) return call.reply->Integer(options.count_changed ? added + changed : added);
  if (!taken) return call.reply->Null();
  call.reply->Double(score);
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

void RunZadd(Call& call) { Add(call, {}); }
void RunZincrby(Call& call) { Add(call, {.increment = true}); }

void RunZrem(Call& call) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToWrite(call, key), &refused);
  if (refused || !MayLogNew(call)) return;
  if (!set) return call.reply->Integer(0);
  const uint64_t gone = call.shard->SortedSetRemove(call.caller.db, key, call.argv.subspan(2), "zrem");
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
  if (!set) return ElementScan::Reply(call, 0, 0, {});  // whatever the other words are
  if (!scan.ReadOptions(call, /*may_omit=*/false)) return;
  Buffer found;
  // Scores are bulk strings here, also in RESP3.
  ReplyWriter members = call.reply->Nested(&found, /*resp=*/2);
  size_t total = 0;
  const uint64_t next = set->Scan(scan.cursor(), scan.count(), [&](const ScoredMember& member) {
    if (!scan.Wants(member.member)) return;
    members.Bulk(member.member);
    members.Double(member.score);
    total += 2;
  });
  ElementScan::Reply(call, next, total, found);
}

}  // namespace skein::node

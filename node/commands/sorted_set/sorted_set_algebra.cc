// Unions, intersections and differences of sorted sets, and of sets, whose members count as if they had the score 1.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "node/commands/parse.h"
#include "node/commands/set/subtracted_members.h"
#include "node/commands/sorted_set/sorted_set.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "storage/keyspace/set.h"
#include "storage/values/kept_texts.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::Key;
using storage::ScoredMember;
using storage::SortedSet;

// What stands at one of the keys: a sorted set, a set, or nothing.
struct Source {
  std::optional<SortedSet> sorted;
  std::optional<storage::Set> plain;
  double weight = 1;

  uint64_t size() const { return sorted ? sorted->size() : plain ? plain->size() : 0; }
  bool Find(std::string_view member, double* score) const {
    *score = 1;
    return sorted ? sorted->Find(member, score) : plain && plain->Contains(member);
  }
  template <typename F>
  void ForEach(F&& fn) const {
    if (sorted) sorted->ForEach(fn);
    if (plain) plain->ForEach([&](std::string_view member) { fn(ScoredMember{member, 1}); });
  }
  // Visits a few members. Returns the next cursor, which is 0 at the start and at the end.
  template <typename F>
  uint64_t Scan(uint64_t cursor, const F& fn) const {
    constexpr uint64_t kStep = 128;
    if (plain) return plain->Scan(cursor, kStep, [&](std::string_view member) { fn(ScoredMember{member, 1}); });
    const uint64_t end = std::min(cursor + kStep, size());
    if (sorted) sorted->ForEach({cursor, end}, /*backwards=*/false, fn);
    return end == size() ? 0 : end;
  }
  double Weigh(double score) const {
    score *= weight;
    return std::isnan(score) ? 0 : score;
  }
};
using Sources = std::vector<Source>;

enum class Operation : uint8_t { kUnite, kIntersect, kSubtract };
enum class Aggregate : uint8_t { kSum, kMin, kMax, kCount };

double Combine(double a, double b, Aggregate aggregate) {
  if (aggregate == Aggregate::kMin) return b < a ? b : a;
  if (aggregate == Aggregate::kMax) return b > a ? b : a;
  // Both infinities make nothing.
  return std::isnan(a + b) ? 0 : a + b;
}

// A command with its words read. The order of what is added decides how sums are rounded: Redis begins with the
// smallest.
class Combination {
 public:
  // `counted`: where the number of keys stands. `stores`, `counts`: the reply is no list of members. False: the error
  // has been written.
  bool Read(Call& call, Operation operation, size_t counted, bool stores, bool counts) {
    int64_t keys;
    if (!ParseInt64(call.argv[counted], &keys)) {
      call.reply->NotAnInteger();
      return false;
    }
    if (keys < 1) {
      call.reply->Error(std::string("ERR at least 1 input key is needed for '").append(call.spec->name) + "' command");
      return false;
    }
    const Args rest = call.argv.subspan(counted + 1);
    if (static_cast<uint64_t>(keys) > rest.size()) {
      call.reply->SyntaxError();
      return false;
    }
    const auto count = static_cast<size_t>(keys);
    if (!FindSources(call, rest.first(count))) return false;
    const bool weighs = operation != Operation::kSubtract && !counts;
    const Args words = rest.subspan(count);
    for (size_t i = 0; i < words.size(); ++i) {
      const std::string_view word = words[i];
      const size_t left = words.size() - i - 1;
      if (weighs && left >= count && IsWord(word, "weights")) {
        for (Source& source : sources_) {
          if (ParseDouble(words[++i], &source.weight)) continue;
          call.reply->Error("ERR weight value is not a float");
          return false;
        }
      } else if (weighs && left >= 1 && IsWord(word, "aggregate") && ReadAggregate(words[i + 1])) {
        ++i;
      } else if (!stores && !counts && IsWord(word, "withscores")) {
        with_scores_ = true;
      } else if (counts && left >= 1 && IsWord(word, "limit")) {
        int64_t limit;
        if (!ParseInt64(words[++i], &limit) || limit < 0) {
          call.reply->Error("ERR LIMIT can't be negative");
          return false;
        }
        limit_ = static_cast<uint64_t>(limit);
      } else {
        call.reply->SyntaxError();
        return false;
      }
    }
    if (operation != Operation::kSubtract) {
      std::stable_sort(sources_.begin(), sources_.end(),
                       [](const Source& a, const Source& b) { return a.size() < b.size(); });
    }
    return true;
  }

  void Run(Operation operation) {
    if (operation == Operation::kUnite) {
      Unite();
    } else if (operation == Operation::kIntersect) {
      Intersect([this](const ScoredMember& member) { Add(member); });
    } else {
      Subtract();
    }
    std::sort(members_.begin(), members_.end(), [](const ScoredMember& a, const ScoredMember& b) {
      return a.score != b.score ? a.score < b.score : a.member < b.member;
    });
  }
  // How many members all have; no more than the limit, if there is one.
  uint64_t CountCommon() const {
    uint64_t count = 0;
    Intersect([&count](const ScoredMember&) { ++count; });
    return count;
  }

  const std::vector<ScoredMember>& members() const { return members_; }
  bool with_scores() const { return with_scores_; }
  size_t source_count() const { return sources_.size(); }

 private:
  bool FindSources(Call& call, Args keys) {
    for (const std::string_view key : keys) {
      const Entry* const entry = FindToRead(call, Key(key));
      Source& source = sources_.emplace_back();
      if (entry == nullptr) continue;
      if (entry->type() == storage::ValueType::kSortedSet) {
        source.sorted.emplace(*entry);
      } else if (entry->type() == storage::ValueType::kSet) {
        source.plain.emplace(*entry);
      } else {
        call.reply->WrongType();
        return false;
      }
    }
    return true;
  }
  bool ReadAggregate(std::string_view word) {
    if (IsWord(word, "sum")) {
      aggregate_ = Aggregate::kSum;
    } else if (IsWord(word, "min")) {
      aggregate_ = Aggregate::kMin;
    } else if (IsWord(word, "max")) {
      aggregate_ = Aggregate::kMax;
    } else if (IsWord(word, "count")) {
      aggregate_ = Aggregate::kCount;
    } else {
      return false;
    }
    return true;
  }

  // COUNT is a sum in which every score is 1.
  double Counted(double score) const { return aggregate_ == Aggregate::kCount ? 1 : score; }
  // A member that a source has just shown, with the score of the result.
  void Add(const ScoredMember& member) { members_.push_back({texts_.Keep(member.member), member.score}); }
  void Unite() {
    absl::flat_hash_map<std::string_view, size_t> places;
    for (const Source& source : sources_) {
      source.ForEach([&](const ScoredMember& member) {
        const double score = source.Weigh(Counted(member.score));
        if (const auto at = places.find(member.member); at != places.end()) {
          double& combined = members_[at->second].score;
          combined = Combine(combined, score, aggregate_);
          return;
        }
        Add({member.member, score});
        places.emplace(members_.back().member, members_.size() - 1);
      });
    }
  }
  template <typename F>
  void Intersect(F&& fn) const {
    uint64_t found = 0;
    const auto done = [&] { return limit_ != 0 && found == limit_; };
    const auto visit = [&](const ScoredMember& member) {
      if (done()) return;
      double score = sources_[0].Weigh(Counted(member.score));
      for (size_t i = 1; i < sources_.size(); ++i) {
        double other;
        if (!sources_[i].Find(member.member, &other)) return;
        score = Combine(score, sources_[i].weight * Counted(other), aggregate_);
      }
      ++found;
      fn({member.member, score});
    };
    for (uint64_t cursor = 0; !done();) {
      cursor = sources_[0].Scan(cursor, visit);
      if (cursor == 0) break;
    }
  }
  void Subtract() {
    SubtractedMembers subtracted(sources_[0].size());
    for (size_t i = 1; i < sources_.size(); ++i) {
      if (sources_[i].sorted) subtracted.Add(*sources_[i].sorted);
      if (sources_[i].plain) subtracted.Add(*sources_[i].plain);
    }
    sources_[0].ForEach([&](const ScoredMember& member) {
      if (!subtracted.Contains(member.member)) Add(member);
    });
  }

  Sources sources_;
  Aggregate aggregate_ = Aggregate::kSum;
  bool with_scores_ = false;
  uint64_t limit_ = 0;
  std::vector<ScoredMember> members_;
  storage::KeptTexts texts_;
};

void Reply(Call& call, Operation operation) {
  Combination combination;
  if (!combination.Read(call, operation, /*counted=*/1, /*stores=*/false, /*counts=*/false)) return;
  combination.Run(operation);
  MembersHead(call, combination.members().size(), combination.with_scores());
  for (const ScoredMember& member : combination.members()) ReplyMember(call, member, combination.with_scores());
}

void Store(Call& call, Operation operation, std::string_view event) {
  Combination combination;
  if (!combination.Read(call, operation, /*counted=*/2, /*stores=*/true, /*counts=*/false) || !MayLogNew(call)) return;
  const Args sources = call.argv.subspan(3, combination.source_count());
  combination.Run(operation);
  StoreSortedSet(call, call.key(1), sources, combination.members(), event);
}

}  // namespace

void RunZunion(Call& call) { Reply(call, Operation::kUnite); }
void RunZinter(Call& call) { Reply(call, Operation::kIntersect); }
void RunZdiff(Call& call) { Reply(call, Operation::kSubtract); }
void RunZunionstore(Call& call) { Store(call, Operation::kUnite, "zunionstore"); }
void RunZinterstore(Call& call) { Store(call, Operation::kIntersect, "zinterstore"); }
void RunZdiffstore(Call& call) { Store(call, Operation::kSubtract, "zdiffstore"); }

void RunZintercard(Call& call) {
  Combination combination;
  if (!combination.Read(call, Operation::kIntersect, /*counted=*/1, /*stores=*/false, /*counts=*/true)) return;
  call.reply->Integer(static_cast<int64_t>(combination.CountCommon()));
}

}  // namespace skein::node

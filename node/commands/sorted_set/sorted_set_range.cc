// The commands on ranges of ranks, scores and members.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/allocation_check.h"
#include "node/commands/parse.h"
#include "node/commands/sorted_set/sorted_set.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "storage/shard/formulas.h"
#include "storage/shard/sorted_set_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::LexBound;
using storage::RankRange;
using storage::ScoredMember;
using storage::SortedBound;
using storage::SortedSet;

enum class By : uint8_t { kRank, kScore, kMember };

// One end of a range of scores: "(1.5" leaves out those that have it. What stands there is read as strtod reads it, so
// that nothing at all means 0.
bool ReadScoreEnd(std::string_view word, double* score, bool* excluded) {
  *excluded = word.starts_with('(');
  if (*excluded) word.remove_prefix(1);
  if (ParseDouble(word, score)) return true;
  const std::string text(word.substr(0, word.find('\0')));
  char* end;
  *score = std::strtod(text.c_str(), &end);
  return *end == 0 && !std::isnan(*score);
}

bool ReadMemberEnd(std::string_view word, LexBound* end) {
  if (word == "-" || word == "+") {
    end->kind = word == "-" ? LexBound::kBeforeAll : LexBound::kBehindAll;
    return true;
  }
  if (!word.starts_with('[') && !word.starts_with('(')) return false;
  *end = {word[0] == '[' ? LexBound::kIncluded : LexBound::kExcluded, word.substr(1)};
  return true;
}

// A range as the client has named it.
class Range {
 public:
  // Reads the two ends, the lower one first. False: the error has been written.
  bool Read(Call& call, By by, std::string_view min, std::string_view max) {
    by_ = by;
    switch (by) {
      case By::kRank:
        if (ParseInt64(min, &first_) && ParseInt64(max, &last_)) return true;
        call.reply->NotAnInteger();
        return false;
      case By::kScore:
        if (ReadScoreEnd(min, &min_, &above_min_) && ReadScoreEnd(max, &max_, &below_max_)) return true;
        call.reply->Error("ERR min or max is not a float");
        return false;
      case By::kMember:
        break;
    }
    if (ReadMemberEnd(min, &from_) && ReadMemberEnd(max, &to_)) return true;
    call.reply->Error("ERR min or max not valid string range item");
    return false;
  }
  // The members of a set that are in it. `backwards`: ranks count from the last one.
  RankRange In(const SortedSet& set, bool backwards) const {
    switch (by_) {
      case By::kRank:
        return OfRanks(set.size(), backwards);
      case By::kScore: {
        const uint64_t begin = set.CountBefore(above_min_ ? SortedBound::Behind(min_) : SortedBound::Before(min_));
        const uint64_t end = set.CountBefore(below_max_ ? SortedBound::Before(max_) : SortedBound::Behind(max_));
        return {begin, std::max(begin, end)};
      }
      case By::kMember:
        break;
    }
    return set.Between(from_, to_, backwards);
  }

 private:
  RankRange OfRanks(uint64_t count, bool backwards) const {
    const auto size = static_cast<int64_t>(count);
    const int64_t first = std::max<int64_t>(0, first_ < 0 ? first_ + size : first_);
    const int64_t last = std::min(size - 1, last_ < 0 ? last_ + size : last_);
    if (first > last) return {};
    const RankRange range{static_cast<uint64_t>(first), static_cast<uint64_t>(last) + 1};
    return backwards ? RankRange{count - range.end, count - range.begin} : range;
  }

  By by_ = By::kRank;
  int64_t first_ = 0, last_ = 0;
  double min_ = 0, max_ = 0;
  bool above_min_ = false, below_max_ = false;
  LexBound from_, to_;
};

// ---- ZRANGE, its old names, and ZRANGESTORE ------------------------------------------------------------------------

struct RangeQuery {
  std::optional<By> by;           // unknown before BYSCORE or BYLEX can have come
  std::optional<bool> backwards;  // likewise REV
  bool with_scores = false;
  int64_t offset = 0, limit = -1;
  Range range = {};

  // Reads the words from the ends of the range on. False: the error has been written.
  bool Read(Call& call, size_t ends, bool stores) {
    const Args words = call.argv.subspan(ends + 2);
    for (size_t i = 0; i < words.size(); ++i) {
      const std::string_view word = words[i];
      if (!stores && IsWord(word, "withscores")) {
        with_scores = true;
      } else if (IsWord(word, "limit") && i + 2 < words.size()) {
        if (!ParseInt64(words[i + 1], &offset) || !ParseInt64(words[i + 2], &limit)) {
          call.reply->NotAnInteger();
          return false;
        }
        i += 2;
      } else if (!backwards && IsWord(word, "rev")) {
        backwards = true;
      } else if (!by && IsWord(word, "bylex")) {
        by = By::kMember;
      } else if (!by && IsWord(word, "byscore")) {
        by = By::kScore;
      } else {
        call.reply->SyntaxError();
        return false;
      }
    }
    const By what = by.value_or(By::kRank);
    if (limit != -1 && what == By::kRank) {
      call.reply->Error("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
      return false;
    }
    if (with_scores && what == By::kMember) {
      call.reply->Error("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
      return false;
    }
    if (what == By::kRank) offset = 0;  // Redis accepts LIMIT with a count of -1 here, and ignores it.
    // Backwards the upper end comes first, but for ranks.
    const bool swapped = is_backwards() && what != By::kRank;
    return range.Read(call, what, call.argv[swapped ? ends + 1 : ends], call.argv[swapped ? ends : ends + 1]);
  }

  bool is_backwards() const { return backwards.value_or(false); }

  RankRange In(const SortedSet& set) const {
    RankRange found = range.In(set, is_backwards());
    const uint64_t skipped = offset < 0 ? found.size() : std::min(found.size(), static_cast<uint64_t>(offset));
    const uint64_t left = found.size() - skipped;
    const uint64_t shown = limit < 0 ? left : std::min(left, static_cast<uint64_t>(limit));
    if (is_backwards()) {
      found.end -= skipped;
      found.begin = found.end - shown;
    } else {
      found.begin += skipped;
      found.end = found.begin + shown;
    }
    return found;
  }
};

void ReplyRange(Call& call, RangeQuery query) {
  if (!query.Read(call, /*ends=*/2, /*stores=*/false)) return;
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  const RankRange range = set ? query.In(*set) : RankRange();
  MembersHead(call, range.size(), query.with_scores);
  if (range.size() == 0) return;
  set->ForEach(range, query.is_backwards(),
               [&](const ScoredMember& member) { ReplyMember(call, member, query.with_scores); });
}

void Count(Call& call, By by) {
  Range range = {};
  if (!range.Read(call, by, call.argv[2], call.argv[3])) return;
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (!refused) call.reply->Integer(set ? static_cast<int64_t>(range.In(*set, /*backwards=*/false).size()) : 0);
}

void Remove(Call& call, By by, std::string_view event) {
  Range range = {};
  if (!range.Read(call, by, call.argv[2], call.argv[3])) return;
  const Key key = call.key(1);
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  const RankRange found = set ? range.In(*set, /*backwards=*/false) : RankRange();
  storage::SortedSetRemoveRange(call.shard->context(), call.caller.db, key, found.begin, found.end, event);
  call.reply->Integer(static_cast<int64_t>(found.size()));
}

}  // namespace

void RunZrange(Call& call) { ReplyRange(call, {}); }
void RunZrevrange(Call& call) { ReplyRange(call, {.by = By::kRank, .backwards = true}); }
void RunZrangebyscore(Call& call) { ReplyRange(call, {.by = By::kScore, .backwards = false}); }
void RunZrevrangebyscore(Call& call) { ReplyRange(call, {.by = By::kScore, .backwards = true}); }
void RunZrangebylex(Call& call) { ReplyRange(call, {.by = By::kMember, .backwards = false}); }
void RunZrevrangebylex(Call& call) { ReplyRange(call, {.by = By::kMember, .backwards = true}); }

void RunZrangestore(Call& call) {
  RangeQuery query;
  if (!query.Read(call, /*ends=*/3, /*stores=*/true)) return;
  const storage::Entry* const source = FindToRead(call, Key(call.argv[2]));
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, source, &refused);
  if (refused) return;
  const RankRange ranks = set ? query.In(*set) : RankRange();
  if (ranks.size() != 0 && storage::MayRefuseMemory()) {
    size_t bytes = 0;
    set->ForEach(ranks, /*backwards=*/false, [&](const storage::ScoredMember& one) { bytes += one.member.size(); });
    if (!CheckAddressSpace(call, MemoryToWrite(bytes, ranks.size()))) return;
  }
  const uint64_t size =
      storage::StoreSortedSetRange(*call.shard, {call.caller.db, call.key(1)}, call.argv[2], source, ranks);
  call.reply->Integer(static_cast<int64_t>(size));
}

void RunZcount(Call& call) { Count(call, By::kScore); }
void RunZlexcount(Call& call) { Count(call, By::kMember); }
void RunZremrangebyrank(Call& call) { Remove(call, By::kRank, "zremrangebyrank"); }
void RunZremrangebyscore(Call& call) { Remove(call, By::kScore, "zremrangebyscore"); }
void RunZremrangebylex(Call& call) { Remove(call, By::kMember, "zremrangebylex"); }

}  // namespace skein::node

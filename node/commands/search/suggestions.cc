// The commands FT.SUG*. A dictionary of suggestions is a sorted set whose scores are all 0, so that it is ordered by
// its members. A member has four parts, with a zero byte between them: the normalized text, the text, the score and the
// payload.
#include <algorithm>
#include <cmath>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "fmt/format.h"
#include "node/commands/parse.h"
#include "node/commands/search/search.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "storage/base/utf8.h"
#include "storage/search/query/query_arguments.h"
#include "storage/search/text/words.h"
#include "storage/shard/sorted_set_effects.h"

namespace skein::node {
namespace {

constexpr size_t kMaxSuggestionBytes = 1024, kMaxSuggestionsInReply = 1000;

struct Suggestion {
  static std::optional<Suggestion> Decode(std::string_view member) {
    std::string_view parts[3];
    for (std::string_view& part : parts) {
      const size_t end = member.find('\0');
      if (end == std::string_view::npos) return std::nullopt;
      part = member.substr(0, end);
      member.remove_prefix(end + 1);
    }
    const std::optional<double> score = search::ParseQueryNumber(parts[2]);
    return score.has_value() ? std::optional(Suggestion{parts[1], *score, member}) : std::nullopt;
  }

  std::string_view text;
  double score;
  std::string_view payload;
};

std::string FoldSuggestion(std::string_view text) { return search::NormalizeWord(text, {}); }

// The start of the member for this text.
std::string MemberStartOf(std::string_view text) {
  return fmt::format("{1}{0}{2}{0}", '\0', FoldSuggestion(text), text);
}

storage::RankRange MembersWithPrefix(const storage::SortedSet& set, std::string_view prefix) {
  using storage::LexBound;
  std::string after(prefix);
  while (after.ends_with('\xff')) after.pop_back();
  if (!after.empty()) after.back() = static_cast<char>(after.back() + 1);
  return set.Between({LexBound::kIncluded, prefix}, {after.empty() ? LexBound::kBehindAll : LexBound::kExcluded, after},
                     /*backwards=*/false);
}

std::string MemberAt(const storage::SortedSet& set, uint64_t rank) {
  storage::NumberText scratch;
  return std::string(set.At(rank, &scratch).member);
}

// Like AsSortedSet, but also refuses an ordinary sorted set.
std::optional<storage::SortedSet> AsDictionary(Call& call, const storage::Entry* entry, bool* refused) {
  const std::optional<storage::SortedSet> set = AsSortedSet(call, entry, refused);
  if (!set.has_value() || Suggestion::Decode(MemberAt(*set, 0)).has_value()) return set;
  *refused = true;
  call.reply->WrongType();
  return std::nullopt;
}

std::optional<std::string> FindSuggestion(const std::optional<storage::SortedSet>& set, std::string_view text) {
  if (!set.has_value()) return std::nullopt;
  const storage::RankRange range = MembersWithPrefix(*set, MemberStartOf(text));
  return range.begin < range.end ? std::optional(MemberAt(*set, range.begin)) : std::nullopt;
}

std::string_view FirstCharacterOf(std::string_view text) {
  return text.substr(0, std::max<size_t>(1, storage::Utf8Length(text)));
}

// Adds the members that begin with a text within one edit of the prefix. It visits only characters that members have.
void AddFuzzyRanges(const storage::SortedSet& set, std::string_view prefix, std::vector<storage::RankRange>* ranges) {
  for (size_t at = 0; at < prefix.size(); at += FirstCharacterOf(prefix.substr(at)).size()) {
    const std::string head(prefix.substr(0, at));
    const std::string_view rest = prefix.substr(at), after = rest.substr(FirstCharacterOf(rest).size());
    ranges->push_back(MembersWithPrefix(set, head + std::string(after)));
    for (storage::RankRange left = MembersWithPrefix(set, head); left.begin < left.end;) {
      const std::string member = MemberAt(set, left.begin);
      const std::string next =
          head + std::string(FirstCharacterOf(std::string_view(member).substr(std::min(at, member.size()))));
      left.begin = std::max(left.begin + 1, MembersWithPrefix(set, next).end);
      if (next.ends_with('\0')) continue;  // The text of the member ends here.
      for (const std::string_view tail : {rest, after})
        ranges->push_back(MembersWithPrefix(set, next + std::string(tail)));
    }
  }
}

// Returns the ranks of the best members. Those that have the prefix itself come before those that only resemble it.
std::vector<uint64_t> BestSuggestions(const storage::SortedSet& set, std::string_view prefix, bool fuzzy, size_t most) {
  const storage::RankRange exact = MembersWithPrefix(set, prefix);
  std::vector<storage::RankRange> ranges = {exact};
  if (fuzzy) AddFuzzyRanges(set, prefix, &ranges);
  std::ranges::sort(ranges, {}, &storage::RankRange::begin);
  std::set<std::tuple<bool, double, uint64_t>> best;
  uint64_t rank = 0;
  for (const storage::RankRange& range : ranges) {
    if (range.end <= std::max(rank, range.begin)) continue;
    rank = std::max(rank, range.begin);
    set.ForEach({rank, range.end}, /*backwards=*/false, [&](const storage::ScoredMember& member) {
      if (const std::optional<Suggestion> suggestion = Suggestion::Decode(member.member))
        best.emplace(rank < exact.begin || rank >= exact.end, -suggestion->score, rank);
      if (best.size() > most) best.erase(std::prev(best.end()));
      ++rank;
    });
  }
  std::vector<uint64_t> ranks;
  ranks.reserve(best.size());
  for (const auto& each : best) ranks.push_back(std::get<2>(each));
  return ranks;
}

bool RefusesSuggestionText(Call& call) {
  const std::string_view text = call.argv[2];
  if (text.size() <= kMaxSuggestionBytes && text.find('\0') == std::string_view::npos) return false;
  call.reply->Error(fmt::format("ERR A suggestion may have at most {} bytes, and no zero byte", kMaxSuggestionBytes));
  return true;
}

}  // namespace

void RunSuggestionAdd(Call& call) {
  if (RefusesSuggestionText(call)) return;
  if (call.argv[2].empty()) return call.reply->Error("ERR A suggestion must not be empty");
  bool increments = false;
  std::optional<std::string_view> payload;
  for (size_t i = 4; i < call.argv.size(); ++i) {
    if (IsWord(call.argv[i], "INCR")) {
      increments = true;
    } else if (IsWord(call.argv[i], "PAYLOAD") && i + 1 < call.argv.size()) {
      payload = call.argv[++i];
    } else {
      return call.reply->SyntaxError();
    }
  }
  const storage::Key key = call.key(1);
  bool refused;
  const std::optional<storage::SortedSet> set = AsDictionary(call, FindToWrite(call, key), &refused);
  if (refused) return;
  const std::optional<std::string> old_member = FindSuggestion(set, call.argv[2]);
  const Suggestion old =
      Suggestion::Decode(old_member.has_value() ? std::string_view(*old_member) : "").value_or(Suggestion{"", 0, ""});
  const double score = search::ParseQueryNumber(call.argv[3]).value_or(NAN) + (increments ? old.score : 0);
  if (!std::isfinite(score)) return call.reply->Error("ERR The score must be a finite number");
  const auto size = static_cast<int64_t>((set.has_value() ? set->size() : 0) + (old_member.has_value() ? 0 : 1));
  const std::string member =
      fmt::format("{}{}{}{}", MemberStartOf(call.argv[2]), score, '\0', payload.value_or(old.payload));
  const storage::ScoredMember added[] = {{member, 0}};
  // In this order the key never becomes empty, which would remove its expiration time.
  storage::SortedSetAdd(call.shard->context(), call.caller.db, key, added, "zadd");
  if (old_member.has_value() && *old_member != member) {
    const std::string_view removed[] = {*old_member};
    storage::SortedSetRemove(call.shard->context(), call.caller.db, key, removed, "zrem");
  }
  call.reply->Integer(size);
}

void RunSuggestionDelete(Call& call) {
  if (RefusesSuggestionText(call)) return;
  const storage::Key key = call.key(1);
  bool refused;
  const std::optional<std::string> member =
      FindSuggestion(AsDictionary(call, FindToWrite(call, key), &refused), call.argv[2]);
  if (refused) return;
  if (member.has_value()) {
    const std::string_view removed[] = {*member};
    storage::SortedSetRemove(call.shard->context(), call.caller.db, key, removed, "zrem");
  }
  call.reply->Integer(member.has_value() ? 1 : 0);
}

void RunSuggestionGet(Call& call) {
  if (RefusesSuggestionText(call)) return;
  bool fuzzy = false, with_scores = false, with_payloads = false;
  uint64_t most = 5;
  for (size_t i = 3; i < call.argv.size(); ++i) {
    const std::string_view word = call.argv[i];
    if (bool* const flag = IsWord(word, "FUZZY")          ? &fuzzy
                           : IsWord(word, "WITHSCORES")   ? &with_scores
                           : IsWord(word, "WITHPAYLOADS") ? &with_payloads
                                                          : nullptr) {
      *flag = true;
    } else if (!IsWord(word, "MAX") || ++i == call.argv.size()) {
      return call.reply->SyntaxError();
    } else if (!search::ParseQueryInteger(call.argv[i], &most) || most > kMaxSuggestionsInReply) {
      return call.reply->Error(fmt::format("ERR MAX must be an integer from 0 to {}", kMaxSuggestionsInReply));
    }
  }
  bool refused;
  const std::optional<storage::SortedSet> set = AsDictionary(call, FindToRead(call, call.key(1)), &refused);
  if (refused) return;
  const std::vector<uint64_t> ranks =
      set.has_value() ? BestSuggestions(*set, FoldSuggestion(call.argv[2]), fuzzy, most) : std::vector<uint64_t>();
  call.reply->Array(ranks.size() * (1 + with_scores + with_payloads));
  for (const uint64_t rank : ranks) {
    const std::string member = MemberAt(*set, rank);
    const Suggestion suggestion = *Suggestion::Decode(member);
    call.reply->Bulk(suggestion.text);
    if (with_scores) call.reply->Double(suggestion.score);
    if (with_payloads) suggestion.payload.empty() ? call.reply->Null() : call.reply->Bulk(suggestion.payload);
  }
}

void RunSuggestionCount(Call& call) {
  bool refused;
  const std::optional<storage::SortedSet> set = AsDictionary(call, FindToRead(call, call.key(1)), &refused);
  if (!refused) call.reply->Integer(set.has_value() ? static_cast<int64_t>(set->size()) : 0);
}

}  // namespace skein::node

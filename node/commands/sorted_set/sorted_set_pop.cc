// The commands on the members at one of the ends, and on those that chance chooses.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "node/commands/await.h"
#include "node/commands/draw.h"
#include "node/commands/parse.h"
#include "node/commands/pop_words.h"
#include "node/commands/sorted_set/sorted_set.h"
#include "node/commands/sorted_set/sorted_set_lookup.h"
#include "storage/shard/sorted_set_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::RankRange;
using storage::ScoredMember;
using storage::SortedSet;
using storage::ValueType;

// Replies with up to `count` members from one end, each as `show` does it, and takes them out.
template <typename Head, typename Show>
void Pop(Call& call, const Key& key, const SortedSet& set, bool greatest, uint64_t count, Head&& head, Show&& show) {
  const uint64_t size = set.size();
  const uint64_t gone = std::min(size, count);
  const RankRange range = greatest ? RankRange{size - gone, size} : RankRange{0, gone};
  head(gone);
  set.ForEach(range, greatest, show);
  storage::SortedSetRemoveRange(call.shard->context(), call.caller.db, key, range.begin, range.end,
                                greatest ? "zpopmax" : "zpopmin");
}

void PopOfOne(Call& call, bool greatest) {
  if (call.argv.size() > 3) return call.reply->SyntaxError();
  const bool counted = call.argv.size() == 3;
  int64_t count = 1;
  if (counted && (!ParseInt64(call.argv[2], &count) || count < 0)) {
    return call.reply->Error("ERR value is out of range, must be positive");
  }
  const Key key = call.key(1);
  bool refused;
  const std::optional<SortedSet> set = AsSortedSet(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!set || count == 0) return call.reply->Array(0);
  // Pairs only where there may be several.
  const bool in_pairs = counted && call.reply->resp() > 2;
  Pop(
      call, key, *set, greatest, static_cast<uint64_t>(count),
      [&](size_t gone) { call.reply->Array(in_pairs ? gone : 2 * gone); },
      [&](const ScoredMember& member) {
        if (in_pairs) call.reply->Array(2);
        call.reply->Bulk(member.member);
        call.reply->Double(member.score);
      });
}

// As ZMPOP takes them, and replies.
auto PopSeveralAs(Call& call, const PopWords& words) {
  return [&call, &words](const Key& key, const SortedSet& set) {
    call.reply->Array(2);
    call.reply->Bulk(key.bytes);
    Pop(
        call, key, set, words.at_second, words.count, [&](size_t gone) { call.reply->Array(gone); },
        [&](const ScoredMember& member) {
          call.reply->Array(2);
          call.reply->Bulk(member.member);
          call.reply->Double(member.score);
        });
  };
}

void PopOrWait(Call& call, bool greatest) {
  const Args keys = call.argv.subspan(1, call.argv.size() - 2);
  const auto pop = [&](const Key& key, const SortedSet& set) {
    Pop(
        call, key, set, greatest, 1,
        [&](size_t) {
          call.reply->Array(3);
          call.reply->Bulk(key.bytes);
        },
        [&](const ScoredMember& member) {
          call.reply->Bulk(member.member);
          call.reply->Double(member.score);
        });
  };
  PopFirstOrWait(call, ValueType::kSortedSet, keys, call.argv.back(), AsSortedSet, pop);
}

}  // namespace

void RunZpopmin(Call& call) { PopOfOne(call, /*greatest=*/false); }
void RunZpopmax(Call& call) { PopOfOne(call, /*greatest=*/true); }

void RunZmpop(Call& call) {
  const std::optional<PopWords> words = ParsePopWords(call, "min", "max");
  if (words && !PopFirst(call, words->keys, AsSortedSet, PopSeveralAs(call, *words))) call.reply->NullArray();
}

void RunBzpopmin(Call& call) { PopOrWait(call, /*greatest=*/false); }
void RunBzpopmax(Call& call) { PopOrWait(call, /*greatest=*/true); }

void RunBzmpop(Call& call) {
  const std::optional<PopWords> words = ParsePopWords(call, "min", "max", 2);
  if (!words) return;
  PopFirstOrWait(call, ValueType::kSortedSet, words->keys, call.argv[1], AsSortedSet, PopSeveralAs(call, *words));
}

void RunZrandmember(Call& call) {
  const std::optional<DrawOptions> options = ParseDrawOptions(call, "withscores");
  if (!options) return;
  const bool counted = options->counted, with_scores = options->with_values;
  const int64_t count = options->count;
  bool refused;
  const std::optional<SortedSet> set = ReadSortedSet(call, &refused);
  if (refused) return;
  storage::NumberText scratch;
  if (!counted) {
    if (!set) return call.reply->Null();
    return call.reply->Bulk(set->At(RandomBelow(set->size()), &scratch).member);
  }
  if (set && !CheckDrawMemory(call, set->size(), count)) return;
  const Draw places(set ? set->size() : 0, count);
  MembersHead(call, places.size(), with_scores);
  places.ForEach(*call.reply, [&](uint64_t place) { ReplyMember(call, set->At(place, &scratch), with_scores); });
}

}  // namespace skein::node

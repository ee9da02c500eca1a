// Intersections, unions and differences.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "node/commands/parse.h"
#include "node/commands/set/set.h"
#include "node/commands/set/set_lookup.h"
#include "node/commands/set/subtracted_members.h"
#include "node/config/config.h"
#include "storage/shard/difference.h"
#include "storage/values/kept_texts.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::Key;
using storage::Set;

using Sets = std::vector<std::optional<Set>>;  // nothing: no such key

// The sets of the keys. False: one holds something else, and the error has been written.
bool FindSets(Call& call, Args keys, Sets* sets) {
  for (const std::string_view key : keys) {
    bool refused;
    sets->push_back(AsSet(call, FindToRead(call, Key(key)), &refused));
    if (refused) return false;
  }
  return true;
}

// Calls `fn` with each member that all sets have, until it returns false.
template <typename F>
void Intersect(Sets sets, F&& fn) {
  if (std::any_of(sets.begin(), sets.end(), [](const auto& set) { return !set; })) return;
  // The smallest first: it has the fewest to look for.
  std::stable_sort(sets.begin(), sets.end(), [](const auto& a, const auto& b) { return a->size() < b->size(); });
  bool more = true;
  const auto visit = [&](std::string_view member) {
    if (!more) return;
    if (std::all_of(sets.begin() + 1, sets.end(), [&](const auto& set) { return set->Contains(member); })) {
      more = fn(member);
    }
  };
  for (uint64_t cursor = 0; more;) {  // NOLINT(bugprone-infinite-loop): `visit` updates it
    cursor = sets[0]->Scan(cursor, 1, visit);
    if (cursor == 0) break;
  }
}

// The result of a command on sets: members of theirs, which must not change while it is used.
class Result {
 public:
  void Intersect(const Sets& sets) {
    node::Intersect(sets, [&](std::string_view member) {
      Add(member);
      return true;
    });
  }
  void Unite(const Sets& sets) {
    absl::flat_hash_set<std::string_view, MemberHash> seen;
    for (const auto& set : sets) {
      if (!set) continue;
      set->ForEach([&](std::string_view member) {
        if (seen.contains(member)) return;
        Add(member);
        seen.insert(members_.back());
      });
    }
  }
  void Subtract(const Sets& sets) {
    if (!sets[0]) return;
    SubtractedMembers subtracted(sets[0]->size());
    for (size_t i = 1; i < sets.size(); ++i) {
      if (sets[i]) subtracted.Add(*sets[i]);
    }
    sets[0]->ForEach([&](std::string_view member) {
      if (!subtracted.Contains(member)) Add(member);
    });
  }
  const std::vector<std::string_view>& members() const { return members_; }

 private:
  void Add(std::string_view shown) { members_.push_back(texts_.Keep(shown)); }

  std::vector<std::string_view> members_;
  storage::KeptTexts texts_;
};

using SetOperation = void (Result::*)(const Sets&);

void Reply(Call& call, SetOperation operation) {
  Sets sets;
  if (!FindSets(call, call.argv.subspan(1), &sets)) return;
  Result result;
  (result.*operation)(sets);
  call.reply->Set(result.members().size());
  for (const std::string_view member : result.members()) call.reply->Bulk(member);
}

void Store(Call& call, SetOperation operation, std::string_view event) {
  Sets sets;
  if (!FindSets(call, call.argv.subspan(2), &sets) || !MayLogNew(call)) return;
  Result result;
  (result.*operation)(sets);
  const Key to = call.key(1);
  const uint64_t size = result.members().size();
  if (size == 0) {
    call.shard->Delete(call.caller.db, to, "del", /*lazy=*/true);
  } else if (!storage::StoreSetAsDifference(*call.shard, {call.caller.db, to, call.argv.subspan(2), event},
                                            result.members())) {
    // Made before it replaces what may be one of the sets.
    Entry* const set = storage::SetOps::Of(to.bytes, result.members(), call.config->value_limits().set);
    call.shard->Restore(call.caller.db, to, set, storage::kNoExpiry, event);
  }
  call.reply->Integer(static_cast<int64_t>(size));
}

}  // namespace

void RunSinter(Call& call) { Reply(call, &Result::Intersect); }
void RunSunion(Call& call) { Reply(call, &Result::Unite); }
void RunSdiff(Call& call) { Reply(call, &Result::Subtract); }
void RunSinterstore(Call& call) { Store(call, &Result::Intersect, "sinterstore"); }
void RunSunionstore(Call& call) { Store(call, &Result::Unite, "sunionstore"); }
void RunSdiffstore(Call& call) { Store(call, &Result::Subtract, "sdiffstore"); }

void RunSintercard(Call& call) {
  int64_t count;
  if (!ParseInt64(call.argv[1], &count) || count < 1) {
    return call.reply->Error("ERR numkeys should be greater than 0");
  }
  if (static_cast<uint64_t>(count) > call.argv.size() - 2) {
    return call.reply->Error("ERR Number of keys can't be greater than number of args");
  }
  const Args options = call.argv.subspan(2 + static_cast<size_t>(count));
  int64_t limit = 0;
  for (size_t i = 0; i < options.size(); i += 2) {
    if (!IsWord(options[i], "limit") || i + 1 == options.size()) return call.reply->SyntaxError();
    if (!ParseInt64(options[i + 1], &limit) || limit < 0) return call.reply->Error("ERR LIMIT can't be negative");
  }
  Sets sets;
  if (!FindSets(call, call.argv.subspan(2, static_cast<size_t>(count)), &sets)) return;
  int64_t found = 0;
  Intersect(std::move(sets), [&](std::string_view) { return ++found != limit; });
  call.reply->Integer(found);
}

}  // namespace skein::node

#include "storage/shard/effect_rows.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "absl/container/inlined_vector.h"
#include "storage/base/limits.h"
#include "storage/keyspace/entry.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/formula_effects.h"
#include "storage/shard/group_effects.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/list_effects.h"
#include "storage/shard/module_effects.h"
#include "storage/shard/module_rows.h"
#include "storage/shard/producer_effects.h"
#include "storage/shard/restore_effects.h"
#include "storage/shard/set_effects.h"
#include "storage/shard/shard.h"
#include "storage/shard/sorted_set_effects.h"
#include "storage/shard/stream_effects.h"
#include "storage/shard/string_effects.h"
#include "storage/values/sorted_block.h"

namespace skein::storage {
namespace {

using Words = std::span<const std::string_view>;

// A number that has been checked.
int64_t Number(std::string_view text) {
  int64_t number = 0;
  ParseCanonicalInteger(text, &number);
  return number;
}

bool IsCount(std::string_view text) {
  int64_t number;
  return ParseCanonicalInteger(text, &number) && number >= 0;
}

bool IsDatabase(std::string_view text, uint32_t databases) { return IsCount(text) && Number(text) < databases; }

const char* CheckSet(Words words, uint32_t /*databases*/) {
  if (words.size() == 1 || (words.size() == 2 && words[1] == "KEEPTTL")) return nullptr;
  if (words.size() != 3 || words[1] != "PXAT") return "malformed SET";
  return IsCount(words[2]) ? nullptr : "malformed expiry";
}

void ApplySet(Shard& shard, const AppliedEffect& e) {
  if (e.words.size() == 2) return SetStringKeepExpiry(shard.context(), e.db, e.key, e.words[0], e.event);
  SetString(shard.context(), e.db, e.key, e.words[0], e.words.size() == 1 ? kNoExpiry : Number(e.words[2]), e.event);
}

const char* CheckRange(Words words, uint32_t /*databases*/) {
  const bool fits = IsCount(words[0]) && static_cast<uint64_t>(Number(words[0])) <=
                                             kMaxString - std::min<uint64_t>(words[1].size(), kMaxString);
  return fits ? nullptr : "malformed offset";
}

const char* CheckTime(Words words, uint32_t /*databases*/) { return IsCount(words[0]) ? nullptr : "malformed expiry"; }

const char* CheckMove(Words words, uint32_t databases) {
  return IsDatabase(words[0], databases) ? nullptr : "no such database";
}

const char* CheckCopy(Words words, uint32_t databases) {
  if (words[1] != "DB" || words[3] != "REPLACE") return "malformed COPY";
  return IsCount(words[2]) && IsDatabaseId(Number(words[2]), databases) ? nullptr : "no such database";
}

const char* CheckSwap(Words words, uint32_t databases) {
  return IsDatabase(words[0], databases) && IsDatabase(words[1], databases) ? nullptr : "no such database";
}

const char* CheckPairs(Words words, uint32_t /*databases*/) {
  return words.size() % 2 == 0 ? nullptr : "a field without a value";
}

uint64_t Count(std::string_view text) { return static_cast<uint64_t>(Number(text)); }

const char* CheckNumber(Words words, uint32_t /*databases*/) {
  int64_t number;
  return ParseCanonicalInteger(words[0], &number) ? nullptr : "malformed number";
}

const char* CheckCount(Words words, uint32_t /*databases*/) { return IsCount(words[0]) ? nullptr : "malformed number"; }

const char* CheckCounts(Words words, uint32_t /*databases*/) {
  return IsCount(words[0]) && IsCount(words[1]) ? nullptr : "malformed number";
}

bool IsScore(std::string_view text, double* score) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *score);
  return error == std::errc() && end == text.data() + text.size() && !std::isnan(*score);
}

const char* CheckScores(Words words, uint32_t /*databases*/) {
  if (words.size() % 2 != 0) return "a score without a member";
  double score;
  for (size_t i = 0; i < words.size(); i += 2) {
    if (!IsScore(words[i], &score)) return "malformed score";
  }
  return nullptr;
}

void ApplyScores(Shard& shard, const AppliedEffect& e) {
  absl::InlinedVector<ScoredMember, 8> members;
  for (size_t i = 0; i < e.words.size(); i += 2) {
    members.push_back({e.words[i + 1], 0});
    IsScore(e.words[i], &members.back().score);
  }
  SortedSetAdd(shard.context(), e.db, e.key, members, e.event);
}

const char* CheckRanks(Words words, uint32_t /*databases*/) {
  return IsCount(words[0]) && IsCount(words[1]) ? nullptr : "malformed rank";
}

const char* CheckLibraries(Words words, uint32_t /*databases*/) {
  const auto unnamed = [](std::string_view source) { return LibraryName(source).empty(); };
  return std::any_of(words.begin(), words.end(), unnamed) ? "a function library without a name" : nullptr;
}

void ApplyRestore(Shard& shard, const AppliedEffect& e) {
  RestorePayload(shard.context(), e.db, e.key, Number(e.words[0]), e.words[1], e.event);
}

bool ParseUnsigned(std::string_view text, uint64_t* number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
  return error == std::errc() && end == text.data() + text.size();
}

bool ParseId(std::string_view text, StreamId* id) {
  const size_t dash = text.find('-');
  return dash != std::string_view::npos && ParseUnsigned(text.substr(0, dash), &id->ms) &&
         ParseUnsigned(text.substr(dash + 1), &id->sequence);
}

// An id that has been checked.
StreamId Id(std::string_view text) {
  StreamId id;
  ParseId(text, &id);
  return id;
}

const char* CheckIds(Words words, uint32_t /*databases*/) {
  StreamId id;
  const auto is_id = [&id](std::string_view word) { return ParseId(word, &id); };
  return std::all_of(words.begin(), words.end(), is_id) ? nullptr : "malformed id";
}

const char* CheckStreamEntry(Words words, uint32_t databases) {
  if (const char* wrong = CheckIds(words.first(1), databases)) return wrong;
  return StreamEntry::Fits(words.subspan(1)) ? CheckPairs(words.subspan(1), databases) : "an entry that is too large";
}

absl::InlinedVector<StreamId, 8> Ids(Words words) {
  absl::InlinedVector<StreamId, 8> ids;
  for (const std::string_view word : words) ids.push_back(Id(word));
  return ids;
}

void ApplyStreamDelete(Shard& shard, const AppliedEffect& e) {
  StreamDelete(shard.context(), e.db, e.key, Ids(e.words));
}

const char* CheckStreamTrim(Words words, uint32_t /*databases*/) {
  return words[0] == "MAXLEN" && IsCount(words[1]) ? nullptr : "malformed XTRIM";
}

bool ParseCounters(Words words, StreamCounters* counters) {
  return ParseId(words[0], &counters->last_id) && words[1] == "ENTRIESADDED" &&
         ParseUnsigned(words[2], &counters->entries_added) && words[3] == "MAXDELETEDID" &&
         ParseId(words[4], &counters->max_deleted_id);
}

const char* CheckCounters(Words words, uint32_t /*databases*/) {
  StreamCounters counters;
  return ParseCounters(words, &counters) ? nullptr : "malformed XSETID";
}

void ApplyCounters(Shard& shard, const AppliedEffect& e) {
  StreamCounters counters;
  ParseCounters(e.words, &counters);
  StreamSetCounters(shard.context(), e.db, e.key, counters);
}

// The first word of an effect on a consumer group is the group's name.
GroupRef GroupOf(const AppliedEffect& e) { return {e.db, e.key, e.words[0]}; }

bool IsInteger(std::string_view text) { return CheckNumber({&text, 1}, 0) == nullptr; }

// "id entries-read".
bool IsPosition(Words words) {
  return CheckIds(words.first(1), 0) == nullptr && IsInteger(words[1]) && Number(words[1]) >= GroupPosition::kUnknown;
}

GroupPosition PositionOf(Words words) { return {Id(words[0]), Number(words[1])}; }

const char* CheckGroupPosition(Words words, uint32_t /*databases*/) {
  return SharedName::Fits(words[0]) && IsPosition(words.subspan(1)) ? nullptr : "malformed consumer group";
}

const char* CheckConsumer(Words words, uint32_t databases) {
  if (!SharedName::Fits(words[1]) || !IsInteger(words[2]) || !IsInteger(words[3])) return "malformed consumer";
  for (words = words.subspan(4); !words.empty(); words = words.subspan(3)) {
    if (words.size() < 3 || CheckIds(words.first(1), databases) != nullptr || !IsInteger(words[1]) ||
        !IsInteger(words[2])) {
      return "malformed pending entry";
    }
  }
  return nullptr;
}

void ApplyConsumer(Shard& shard, const AppliedEffect& e) {
  absl::InlinedVector<Delivery, 8> deliveries;
  for (size_t i = 4; i < e.words.size(); i += 3) {
    deliveries.push_back({Id(e.words[i]), Number(e.words[i + 1]), Count(e.words[i + 2])});
  }
  GroupPutConsumer(shard.context(), GroupOf(e), e.words[1], {Number(e.words[2]), Number(e.words[3])}, deliveries);
}

const char* CheckGroupRead(Words words, uint32_t databases) {
  if (!SharedName::Fits(words[1]) || !IsInteger(words[2]) || !IsPosition(words.subspan(3))) return "malformed XGREAD";
  return CheckIds(words.subspan(5), databases);
}

void ApplyGroupRead(Shard& shard, const AppliedEffect& e) {
  GroupRead(shard.context(), GroupOf(e), e.words[1], Number(e.words[2]), PositionOf(e.words.subspan(3)),
            Ids(e.words.subspan(5)));
}

const char* CheckAcknowledge(Words words, uint32_t databases) { return CheckIds(words.subspan(1), databases); }

const char* CheckAcknowledgeOldest(Words words, uint32_t databases) { return CheckCount(words.subspan(1), databases); }

const char* CheckRuns(Words words, uint32_t databases) {
  for (uint64_t end = 0; !words.empty(); words = words.subspan(2)) {
    if (words.size() < 2 || CheckCounts(words, databases) != nullptr || Count(words[0]) < end || Count(words[1]) == 0) {
      return "malformed run of entries";
    }
    end = Count(words[0]) + Count(words[1]);
  }
  return nullptr;
}

void ApplyRuns(Shard& shard, const AppliedEffect& e) {
  absl::InlinedVector<StreamRun, 8> runs;
  for (size_t i = 0; i < e.words.size(); i += 2) runs.push_back({Count(e.words[i]), Count(e.words[i + 1])});
  StreamTrimRuns(shard.context(), e.db, e.key, runs);
}

const char* CheckRelease(Words words, uint32_t databases) {
  for (words = words.subspan(1); !words.empty(); words = words.subspan(2)) {
    if (words.size() < 2 || CheckIds(words.first(1), databases) != nullptr || !IsInteger(words[1])) {
      return "malformed pending entry";
    }
  }
  return nullptr;
}

void ApplyRelease(Shard& shard, const AppliedEffect& e) {
  absl::InlinedVector<Delivery, 8> deliveries;
  for (size_t i = 1; i < e.words.size(); i += 2) deliveries.push_back({Id(e.words[i]), 0, Count(e.words[i + 1])});
  GroupRelease(shard.context(), GroupOf(e), deliveries);
}

bool ParseProducerSettings(Words words, ProducerSettings* settings) {
  return ParseUnsigned(words[0], &settings->limits.seconds) && ParseUnsigned(words[1], &settings->limits.messages) &&
         ParseUnsigned(words[2], &settings->added) && ParseUnsigned(words[3], &settings->duplicates) &&
         settings->limits.valid();
}

const char* CheckProducerSettings(Words words, uint32_t /*databases*/) {
  ProducerSettings settings;
  return ParseProducerSettings(words, &settings) ? nullptr : "malformed XIDMPSET";
}

void ApplyProducerSettings(Shard& shard, const AppliedEffect& e) {
  ProducerSettings settings;
  ParseProducerSettings(e.words, &settings);
  ProducersSet(shard.context(), e.db, e.key, settings);
}

const char* CheckProducedMessage(Words words, uint32_t databases) {
  if (!SharedName::Fits(words[0]) || !SharedName::Fits(words[1])) return "malformed XIDMPADD";
  return CheckIds(words.subspan(2), databases);
}

// By Verb.
constexpr EffectRow kRows[] =
    {
        {"SET", "set", 0, shapes::kSet, 1, 3, CheckSet, ApplySet},
        {"APPEND", "append", 0, shapes::kModify, 1, 1, nullptr,
         [](Shard& s, const AppliedEffect& e) { AppendString(s.context(), e.db, e.key, e.words[0]); }},
        {"SETRANGE", "setrange", 0, shapes::kModify, 2, 2, CheckRange,
         [](Shard& s, const AppliedEffect& e) {
           SetRange(s.context(), e.db, e.key, static_cast<size_t>(Number(e.words[0])), e.words[1], e.event);
         }},
        {"DEL", "del", 0, shapes::kDelete, 0, 0, nullptr,
         [](Shard& s, const AppliedEffect& e) { s.Delete(e.db, e.key, e.event, /*lazy=*/true); }},
        {"PEXPIREAT", "expire", 0, shapes::kExpiry, 1, 1, CheckTime,
         [](Shard& s, const AppliedEffect& e) { SetKeyExpiry(s.context(), e.db, e.key, Number(e.words[0])); }},
        {"PERSIST", "persist", 0, shapes::kExpiry, 0, 0, nullptr,
         [](Shard& s, const AppliedEffect& e) { ClearKeyExpiry(s.context(), e.db, e.key); }},
        {"RENAME", "", 0, shapes::kRename, 1, 1, nullptr,
         [](Shard& s, const AppliedEffect& e) { RenameKey(s.context(), e.db, e.key, Key(e.words[0])); }},
        {"MOVE", "", 0, shapes::kMove, 1, 1, CheckMove,
         [](Shard& s, const AppliedEffect& e) {
           MoveKey(s.context(), e.db, e.key, static_cast<uint32_t>(Number(e.words[0])));
         }},
        {"COPY", "", 0, shapes::kCopy, 4, 4, CheckCopy,
         [](Shard& s, const AppliedEffect& e) {
           CopyKey(s.context(), e.db, e.key, static_cast<uint32_t>(Number(e.words[2])), Key(e.words[0]));
         }},
        {"RESTORE", "restore", 1, shapes::kRestore, 2, 2, CheckTime, ApplyRestore},
        {"FLUSHDB", "", 0, shapes::kFlushDb, 0, 0, nullptr,
         [](Shard& s, const AppliedEffect& e) { s.FlushDb(e.db, /*lazy=*/true); }},
        {"FLUSHALL", "", 0, shapes::kFlushAll, 0, 0, nullptr,
         [](Shard& s, const AppliedEffect&) { s.FlushAll(/*lazy=*/true); }},
        {"SWAPDB", "", 0, shapes::kSwapDb, 2, 2, CheckSwap,
         [](Shard& s, const AppliedEffect& e) {
           SwapDb(s.context(), static_cast<uint32_t>(Number(e.words[0])), static_cast<uint32_t>(Number(e.words[1])));
         }},
        {"HSET", "hset", 1, shapes::kModify, 2, EffectRow::kAny, CheckPairs,
         [](Shard& s, const AppliedEffect& e) { HashSet(s.context(), e.db, e.key, e.words, e.event); }},
        {"HSETKEEP", "hset", 1, shapes::kModify, 2, EffectRow::kAny, CheckPairs,
         [](Shard& s, const AppliedEffect& e) { HashSetKeepExpiry(s.context(), e.db, e.key, e.words, e.event); }},
        {"HDEL", "hdel", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { HashDelete(s.context(), e.db, e.key, e.words, e.event); }},
        {"HPEXPIREAT", "hexpire", 1, shapes::kModify, 2, EffectRow::kAny, CheckTime,
         [](Shard& s, const AppliedEffect& e) {
           HashExpire(s.context(), e.db, e.key, Number(e.words[0]), e.words.subspan(1), e.event);
         }},
        {"HPERSIST", "hpersist", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { HashPersist(s.context(), e.db, e.key, e.words, e.event); }},
        {"SADD", "sadd", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { SetAdd(s.context(), e.db, e.key, e.words, e.event); }},
        {"SREM", "srem", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { SetRemove(s.context(), e.db, e.key, e.words, e.event); }},
        {"LPUSH", "lpush", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { ListPush(s.context(), e.db, e.key, ListEnd::kLeft, e.words); }},
        {"RPUSH", "rpush", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { ListPush(s.context(), e.db, e.key, ListEnd::kRight, e.words); }},
        {"LPOP", "lpop", 1, shapes::kModify, 1, 1, CheckCount,
         [](Shard& s, const AppliedEffect& e) {
           ListPop(s.context(), e.db, e.key, ListEnd::kLeft, Count(e.words[0]));
         }},
        {"RPOP", "rpop", 1, shapes::kModify, 1, 1, CheckCount,
         [](Shard& s, const AppliedEffect& e) {
           ListPop(s.context(), e.db, e.key, ListEnd::kRight, Count(e.words[0]));
         }},
        {"LSET", "lset", 1, shapes::kModify, 2, 2, CheckCount,
         [](Shard& s, const AppliedEffect& e) { ListSet(s.context(), e.db, e.key, Count(e.words[0]), e.words[1]); }},
        {"LINSERT", "linsert", 1, shapes::kModify, 2, 2, CheckCount,
         [](Shard& s, const AppliedEffect& e) { ListInsert(s.context(), e.db, e.key, Count(e.words[0]), e.words[1]); }},
        {"LREM", "lrem", 1, shapes::kModify, 2, 2, CheckNumber,
         [](Shard& s, const AppliedEffect& e) {
           ListRemove(s.context(), e.db, e.key, Number(e.words[0]), e.words[1]);
         }},
        {"LTRIM", "ltrim", 1, shapes::kModify, 2, 2, CheckCounts,
         [](Shard& s, const AppliedEffect& e) {
           ListTrim(s.context(), e.db, e.key, Count(e.words[0]), Count(e.words[1]));
         }},
        {"ZADD", "zadd", 1, shapes::kModify, 2, EffectRow::kAny, CheckScores, ApplyScores},
        {"ZREM", "zrem", 1, shapes::kModify, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { SortedSetRemove(s.context(), e.db, e.key, e.words, e.event); }},
        {"ZREMRANGEBYRANK", "zremrangebyrank", 1, shapes::kModify, 2, 2, CheckRanks,
         [](Shard& s, const AppliedEffect& e) {
           SortedSetRemoveRange(s.context(), e.db, e.key, static_cast<uint64_t>(Number(e.words[0])),
                                static_cast<uint64_t>(Number(e.words[1])) + 1, e.event);
         }},
        {"LIBSET", "", 2, shapes::kLibraries, 1, EffectRow::kAny, CheckLibraries,
         [](Shard& s, const AppliedEffect& e) { s.library_store().Set(e.words); }},
        {"LIBRESET", "", 2, shapes::kLibraries, 0, EffectRow::kAny, CheckLibraries,
         [](Shard& s, const AppliedEffect& e) { s.library_store().Reset(e.words); }},
        {"LIBDEL", "", 2, shapes::kLibraries, 1, 1, nullptr,
         [](Shard& s, const AppliedEffect& e) { s.library_store().Delete(e.words[0]); }},
        {"XADD", "xadd", kStreamLevel, shapes::kModify, 3, EffectRow::kAny, CheckStreamEntry,
         [](Shard& s, const AppliedEffect& e) {
           StreamAdd(s.context(), e.db, e.key, Id(e.words[0]), e.words.subspan(1));
         }},
        {"XDEL", "xdel", kStreamLevel, shapes::kModify, 1, EffectRow::kAny, CheckIds, ApplyStreamDelete},
        {"XTRIM", "xtrim", kStreamLevel, shapes::kModify, 2, 2, CheckStreamTrim,
         [](Shard& s, const AppliedEffect& e) { StreamTrim(s.context(), e.db, e.key, Count(e.words[1])); }},
        {"XSETID", "xsetid", kStreamLevel, shapes::kModify, 5, 5, CheckCounters, ApplyCounters},
        // The same effect as the other RESTORE, but a reader of level 1 would not know its payload.
        {"RESTORE", "restore", kStreamLevel, shapes::kRestore, 2, 2, CheckTime, ApplyRestore},
        {"XGCREATE", "xgroup-create", kGroupLevel, shapes::kModify, 3, 3, CheckGroupPosition,
         [](Shard& s, const AppliedEffect& e) {
           GroupCreate(s.context(), GroupOf(e), PositionOf(e.words.subspan(1)));
         }},
        {"XGSETID", "xgroup-setid", kGroupLevel, shapes::kModify, 3, 3, CheckGroupPosition,
         [](Shard& s, const AppliedEffect& e) {
           GroupSetPosition(s.context(), GroupOf(e), PositionOf(e.words.subspan(1)));
         }},
        {"XGDESTROY", "xgroup-destroy", kGroupLevel, shapes::kModify, 1, 1, nullptr,
         [](Shard& s, const AppliedEffect& e) { GroupDestroy(s.context(), GroupOf(e)); }},
        {"XGCONSUMER", "", kGroupLevel, shapes::kModify, 4, EffectRow::kAny, CheckConsumer, ApplyConsumer},
        {"XGDELCONSUMER", "xgroup-delconsumer", kGroupLevel, shapes::kModify, 2, 2, nullptr,
         [](Shard& s, const AppliedEffect& e) { GroupDeleteConsumer(s.context(), GroupOf(e), e.words[1]); }},
        {"XGREAD", "", kGroupLevel, shapes::kModify, 5, EffectRow::kAny, CheckGroupRead, ApplyGroupRead},
        {"XACK", "", kGroupLevel, shapes::kModify, 2, EffectRow::kAny, CheckAcknowledge,
         [](Shard& s, const AppliedEffect& e) { GroupAcknowledge(s.context(), GroupOf(e), Ids(e.words.subspan(1))); }},
        {"XGRELEASE", "", kGroupLevel, shapes::kModify, 3, EffectRow::kAny, CheckRelease, ApplyRelease},
        {"XGACKOLDEST", "", kGroupLevel, shapes::kModify, 2, 2, CheckAcknowledgeOldest,
         [](Shard& s, const AppliedEffect& e) { GroupAcknowledgeOldest(s.context(), GroupOf(e), Count(e.words[1])); }},
        {"XTRIMRUNS", "xtrim", kGroupLevel, shapes::kModify, 2, EffectRow::kAny, CheckRuns, ApplyRuns},
        // RESTORE again, of a stream with consumer groups or idempotent producers.
        {"RESTORE", "restore", kGroupLevel, shapes::kRestore, 2, 2, CheckTime, ApplyRestore},
        {"XIDMPSET", "", kGroupLevel, shapes::kModify, 4, 4, CheckProducerSettings, ApplyProducerSettings},
        {"XIDMPADD", "", kGroupLevel, shapes::kModify, 3, 3, CheckProducedMessage,
         [](Shard& s, const AppliedEffect& e) {
           ProducersRecord(s.context(), e.db, e.key, {e.words[0], e.words[1]}, Id(e.words[2]));
         }},
        {"XIDMPEXPIRE", "", kGroupLevel, shapes::kModify, 2, 2, CheckCounts,
         [](Shard& s, const AppliedEffect&
                          e) { ProducersExpire(s.context(), e.db, e.key, Number(e.words[0]), Count(e.words[1])); }},
        // RESTORE again, of a compressed string.
        {"RESTORE", "restore", kFormulaLevel, shapes::kRestore, 2, 2, CheckTime, ApplyRestore},
        {"SUNIONSTORE", "sunionstore", kFormulaLevel, shapes::kFromAll, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { ApplySetCombination(s, e, SetOperation::kUnion); }},
        {"SINTERSTORE", "sinterstore", kFormulaLevel, shapes::kFromAll, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { ApplySetCombination(s, e, SetOperation::kIntersection); }},
        {"SDIFFSTORE", "sdiffstore", kFormulaLevel, shapes::kFromAll, 1, EffectRow::kAny, nullptr,
         [](Shard& s, const AppliedEffect& e) { ApplySetCombination(s, e, SetOperation::kDifference); }},
        {"ZUNIONSTORE", "zunionstore", kFormulaLevel, shapes::kFromCounted, 2, EffectRow::kAny,
         CheckSortedSetCombination,
         [](Shard& s, const AppliedEffect& e) { ApplySortedSetCombination(s, e, SetOperation::kUnion); }},
        {"ZINTERSTORE", "zinterstore", kFormulaLevel, shapes::kFromCounted, 2, EffectRow::kAny,
         CheckSortedSetCombination,
         [](Shard& s, const AppliedEffect& e) { ApplySortedSetCombination(s, e, SetOperation::kIntersection); }},
        {"ZDIFFSTORE", "zdiffstore", kFormulaLevel, shapes::kFromCounted, 2, EffectRow::kAny, CheckSortedSetCombination,
         [](Shard& s, const AppliedEffect& e) { ApplySortedSetCombination(s, e, SetOperation::kDifference); }},
        {"ZRANGESTORE", "zrangestore", kFormulaLevel, shapes::kFromOne, 3, 3, CheckSortedSetRange, ApplySortedSetRange},
        {"BITSTORE", "set", kFormulaLevel, shapes::kFromAllButFirst, 2, EffectRow::kAny, CheckBitOperation,
         ApplyBitOperation},
        {"PFMERGE", "pfadd", kFormulaLevel, shapes::kMerge, 0, EffectRow::kAny, nullptr, ApplyHllUnion},
        {"SORTSTORE", "sortstore", kFormulaLevel, shapes::kFromOne, 5, 6, CheckSort, ApplySort},
        {"IDXSET", "", kIndexLevel, shapes::kIndexes, 2, EffectRow::kAny,
         [](Words words, uint32_t) { return ParseIndexDefinition(words) ? nullptr : "malformed index definition"; },
         [](Shard& s, const AppliedEffect& e) { s.index_store().Set(*ParseIndexDefinition(e.words)); }},
        {"IDXDEL", "", kIndexLevel, shapes::kIndexes, 1, 1, nullptr,
         [](Shard& s, const AppliedEffect& e) { s.index_store().Delete(e.words[0]); }},
        {"IDXCLEAR", "", kIndexLevel, shapes::kIndexes, 0, 0, nullptr,
         [](Shard& s, const AppliedEffect&) { s.index_store().Clear(); }},
};

// A slot migration may have copied only some of an effect's keys. It handles a transfer (SlotExport::OnTransfer), and
// sends the result of a formula. Any other effect on several keys would need its own handling there.
static_assert(std::ranges::all_of(kRows, [](const EffectRow& row) {
  return row.shape.others == KeyAccess::kNone || row.shape.action == EffectAction::kTransfer ||
         (row.level >= kFormulaLevel && !row.shape.writes_other_keys());
}));

const EffectRow* effect_for_test = nullptr;

}  // namespace

const EffectRow& RowOf(Verb verb) {
  if (verb >= Verb::kFirstOfModules) [[unlikely]]
    return ModuleRowOf(verb);
  return kRows[static_cast<size_t>(verb)];
}

const char* EffectRow::Check(Words words, uint32_t databases) const {
  if (check != nullptr) return check(words, databases);
  return module_effect != nullptr && module_effect->check != nullptr ? module_effect->check(words) : nullptr;
}

void EffectRow::Apply(Shard& shard, const AppliedEffect& e) const {
  if (module_effect == nullptr) return apply(shard, e);
  ChangeModuleValue(shard.context(), e.db, e.key, module, ModuleEffectIndex(*this), e.words, e.event,
                    [&](ModuleValue& value) { module_effect->apply(value, e.words); });
}

Verb RestoreVerbOf(const Entry& value) {
  if (value.type() == ValueType::kModule) return ModuleRestoreVerb(ModuleEntry::IdOf(value));
  if (value.type() != ValueType::kStream) return Verb::kRestore;
  return Stream(value).level() == kStreamLevel ? Verb::kRestoreStream : Verb::kRestoreGroups;
}

const EffectRow* FindEffect(std::string_view name) {
  for (const EffectRow& row : kRows) {
    if (row.name == name) return &row;
  }
  if (effect_for_test != nullptr && effect_for_test->name == name) return effect_for_test;
  return FindModuleEffect(name);
}

void SetEffectForTest(const EffectRow* row) { effect_for_test = row; }

}  // namespace skein::storage

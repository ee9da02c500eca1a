#include "storage/shard/slot_export.h"

#include <array>
#include <limits>
#include <memory>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/digest.h"
#include "storage/shard/eviction.h"
#include "storage/shard/group_effects.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/list_effects.h"
#include "storage/shard/producer_effects.h"
#include "storage/shard/restore_effects.h"
#include "storage/shard/set_effects.h"
#include "storage/shard/shard_testing.h"
#include "storage/shard/slot_import.h"
#include "storage/shard/sorted_set_effects.h"
#include "storage/shard/stream_effects.h"
#include "storage/shard/string_effects.h"
#include "storage/values/sorted_block.h"

namespace skein::storage {
namespace {

constexpr UnixMillis kStart = 1'700'000'000'000;

// The slots of the tags a and b go from one shard to another, whose clock is an hour ahead.
struct Move {
  explicit Move(uint64_t seed) : random(seed) {
    slots.set(Key("a").slot).set(Key("b").slot);
    target.migration().pinned_slots().set_hidden(std::make_shared<SlotSet>(slots));
  }

  void Begin(uint64_t limit = uint64_t{1} << 30) {
    source.migration().set_export(std::make_shared<SlotExport>(slots, limit, databases));
  }

  // Keys of one first letter have one type. `deletes` in ten changes are deletions.
  void Change(uint64_t deletes) {
    const std::string prefix = {"slh"[random() % 3], '{', "abc"[random() % 3], '}'};
    const std::string name = prefix + std::to_string(random() % 60), other = prefix + std::to_string(random() % 60);
    const std::string field = std::to_string(random() % 2), value = std::to_string(random());
    const std::array<std::string_view, 2> pair{field, value};
    const Key key(name);
    const uint64_t choice = random() % 8;
    const auto db = static_cast<uint32_t>(random() % databases), to_db = static_cast<uint32_t>(random() % databases);
    source.Begin(++now);
    source.Find(db, key);
    if (random() % 10 < deletes) {
      source.Delete(db, key, "del", false);
    } else if (choice == 0) {
      RenameKey(source.context(), db, key, Key(other));
    } else if (choice == 1 && random() % 2 == 0) {
      MoveKey(source.context(), db, key, to_db);
    } else if (choice == 1) {
      CopyKey(source.context(), db, key, to_db, Key(other));
    } else if (choice == 2) {
      SetKeyExpiry(source.context(), db, key, now + static_cast<int64_t>(random() % 5000));
    } else if (name[0] == 's') {
      AppendString(source.context(), db, key, value);
    } else if (name[0] == 'l') {
      ListPush(source.context(), db, key, ListEnd::kRight, pair);
    } else if (choice < 5) {
      HashExpire(source.context(), db, key, now + static_cast<int64_t>(random() % 5000), {pair.data(), 1}, "hexpire");
    } else {
      HashSetKeepExpiry(source.context(), db, key, pair, "hincrby");
    }
    source.End();
  }

  absl::Status Carry(size_t keys) {
    const auto pieces = source.migration().running_export()->Take(source.keyspace(), source.access(), keys);
    if (!pieces.ok()) return pieces.status();
    absl::Status status;
    for (const SlotExport::Piece& piece : *pieces) {
      std::string body;
      EXPECT_TRUE(EncodePiece(piece, &body, [] {}).ok());
      SlotImport effects;
      status.Update(effects.Read(body, slots, databases));
      target.Begin(now + 3'600'000);
      for (size_t next = 0; status.ok() && next < effects.size();) status = effects.ApplyTo(target, &next, 3);
      target.expiration().ExpireSome(8);
      target.End();
    }
    return status;
  }

  std::mt19937_64 random;
  UnixMillis now = kStart;
  SlotSet slots;
  uint32_t databases = 1;
  FakeLog log;
  Shard source{{}, nullptr}, target{{}, &log};
};

TEST(SlotExport, TheCopyAndItsLogEndUpEqualWhileTablesGrowAndShrink) {
  for (uint64_t seed = 0; seed < 30; ++seed) {
    SCOPED_TRACE(seed);
    Move move(seed);
    move.databases = seed % 3 == 0 ? 1 : 3;
    for (int i = 0; i < (seed % 2 == 0 ? 1500 : 150); ++i) move.Change(0);
    move.Begin();
    while (!move.source.migration().running_export()->scanned()) {
      for (int i = 0; i < 60; ++i) move.Change(seed % 4 == 0 ? 8 : 1);
      ASSERT_EQ(move.Carry(1), absl::OkStatus());
    }
    Digest wanted = DigestOfSlot(move.source, Key("a").slot);
    wanted ^= DigestOfSlot(move.source, Key("b").slot);
    EXPECT_EQ(DigestOf(move.target), wanted);
    Shard replica({}, nullptr);
    for (const FakeLog::Record& r : move.log.records) ASSERT_TRUE(replica.ApplyRecord(r.db, r.time, r.body).ok());
    EXPECT_EQ(DigestOf(replica), wanted);
  }
}

TEST(SlotExport, ASourceWithoutALogExportsScoresAndStoredValues) {
  Move move(1);
  move.Begin();
  ASSERT_TRUE(move.Carry(1).ok());
  const std::array<std::string_view, 1> elements{"x"};
  Entry* const list = ListOps::Push(ListOps::New("b", kNoExpiry, 0, elements), ListEnd::kRight, elements, {});
  move.source.Begin(move.now);
  SortedSetAdd(move.source.context(), 0, "a", std::array{ScoredMember{"member", 1.5}}, "zadd");
  RestoreValue(move.source.context(), 0, "b", list, kNoExpiry, "sortstore");
  move.source.End();
  ASSERT_EQ(move.Carry(1), absl::OkStatus());
  EXPECT_EQ(DigestOf(move.target), DigestOf(move.source));
}

TEST(SlotExport, ALongStreamIsSentAsSmallEffects) {
  Move move(1);
  move.databases = 2;
  const uint32_t db = 1;
  const Key key("a");
  const std::string value(100, 'v');
  move.source.Begin(move.now);
  for (uint64_t ms = 1; ms <= 5000; ++ms)
    StreamAdd(move.source.context(), db, key, {ms, 0}, std::array<std::string_view, 2>{"f", value});
  GroupCreate(move.source.context(), {db, key, "g"}, {});
  GroupRead(move.source.context(), {db, key, "g"}, "c", move.now, {{9, 0}, 9},
            std::array{StreamId{1, 0}, StreamId{9, 0}, StreamId{10, 0}});
  StreamDelete(move.source.context(), db, key, std::array{StreamId{9, 0}, StreamId{5000, 0}});
  StreamTrim(move.source.context(), db, key, 4995);
  ProducersSet(move.source.context(), db, key, {{100, 100}, 0, 0});
  ProducersRecord(move.source.context(), db, key, {"producer", "message"}, {4000, 0});
  SetKeyExpiry(move.source.context(), db, key, move.now + 5000);
  move.source.End();
  move.Begin();
  const auto pieces = move.source.migration().running_export()->Take(move.source.keyspace(), move.source.access(), 10);
  ASSERT_TRUE(pieces.ok() && pieces->size() == 1);
  std::string body;
  const auto send = [&] {
    ASSERT_LT(body.size(), 70'000u);
    SlotImport effects;
    ASSERT_EQ(effects.Read(body, move.slots, move.databases), absl::OkStatus());
    for (size_t next = 0; next < effects.size();) {
      move.target.Begin(move.now);
      ASSERT_EQ(effects.ApplyTo(move.target, &next, 1), absl::OkStatus());
      move.target.End();
      ASSERT_LT(move.log.records.back().body.size(), 300u);
    }
    body.clear();
  };
  EXPECT_TRUE(EncodePiece(pieces->front(), &body, send).ok());
  send();
  EXPECT_EQ(DigestOf(move.target), DigestOf(move.source));
  EXPECT_EQ(
      Stream(*move.target.keyspace().db(db).Find(key)).groups().front().pending().CountInStream({{4, 0}, {20, 0}}), 1u);
}

TEST(SlotExport, LargeValuesAreSentAsSmallEffectsWithTheirExpiryTimes) {
  Move move(1);
  move.databases = 2;
  const uint32_t db = 1;
  const std::array keys{Key("{a}string"), Key("{a}list"), Key("{a}set"), Key("{a}hash"), Key("{a}zset")};
  const double scores[] = {0.1, -3e300, std::numeric_limits<double>::infinity()};
  move.source.Begin(move.now);
  for (int i = 0; i < 3000; ++i) {
    // Numbers, short texts, and a few that are longer than a batch.
    const std::string text = std::to_string(i) + std::string(i % 500 == 1 ? 20'000 : i % 2 * 200, 'x');
    const std::array<std::string_view, 2> pair{text, i % 3 == 0 ? "" : "7"};
    const std::span one(pair.data(), 1);
    AppendString(move.source.context(), db, keys[0], text);
    ListPush(move.source.context(), db, keys[1], ListEnd::kRight, one);
    SetAdd(move.source.context(), db, keys[2], one, "sadd");
    HashSet(move.source.context(), db, keys[3], pair, "hset");
    if (i % 7 == 0) HashExpire(move.source.context(), db, keys[3], move.now + 100 + i, one, "hexpire");
    SortedSetAdd(move.source.context(), db, keys[4], std::array{ScoredMember{text, scores[i % 3]}}, "zadd");
  }
  for (const Key& key : keys) SetKeyExpiry(move.source.context(), db, key, move.now + 5000);
  move.source.End();
  move.Begin();
  std::string body;
  const auto send = [&] {
    if (body.empty()) return;
    ASSERT_LT(body.size(), 200'000u);
    SlotImport effects;
    ASSERT_EQ(effects.Read(body, move.slots, move.databases), absl::OkStatus());
    for (size_t next = 0; next < effects.size();) {
      move.target.Begin(move.now + 3'600'000);
      ASSERT_EQ(effects.ApplyTo(move.target, &next, 100), absl::OkStatus());
      move.target.expiration().ExpireSome(8);
      move.target.End();
    }
    body.clear();
  };
  while (!move.source.migration().running_export()->scanned()) {
    const auto pieces =
        move.source.migration().running_export()->Take(move.source.keyspace(), move.source.access(), 10);
    ASSERT_TRUE(pieces.ok());
    for (const SlotExport::Piece& piece : *pieces) EXPECT_TRUE(EncodePiece(piece, &body, send).ok());
    send();
  }
  EXPECT_EQ(move.target.KeyCount(db), keys.size());
  EXPECT_EQ(DigestOf(move.target), DigestOf(move.source));
}

TEST(SlotExport, EndsWhenTooMuchWaits) {
  Move move(1);
  move.Begin(1000);
  ASSERT_TRUE(move.Carry(1).ok());
  for (int i = 0; i < 200; ++i) move.Change(0);
  EXPECT_TRUE(absl::IsResourceExhausted(move.Carry(1)));
}

TEST(SlotExport, EndsWhenAKeyReachesADatabaseThatTheCopyLacks) {
  Move move(1);
  move.Begin();
  ASSERT_TRUE(move.Carry(1).ok());
  move.source.Begin(move.now);
  SetString(move.source.context(), 0, "a", "1", kNoExpiry, "set");
  SetString(move.source.context(), 1, "c", "1", kNoExpiry, "set");
  EXPECT_EQ(move.Carry(1), absl::OkStatus());
  MoveKey(move.source.context(), 0, "a", 1);
  move.source.End();
  EXPECT_TRUE(absl::IsFailedPrecondition(move.Carry(1)));
}

TEST(SlotImport, HiddenKeysAreNotEvictedButCanBeDeleted) {
  Move move(1);
  for (int i = 0; i < 500; ++i) move.Change(0);
  move.Begin();
  ASSERT_TRUE(move.Carry(1000).ok());
  Shard& target = move.target;
  EXPECT_GT(target.KeyCount(0), 100u);
  EXPECT_EQ(target.migration().VisibleKeyCount(0), 0u);
  target.Begin(move.now);
  EXPECT_EQ(target.eviction().EvictSome({.first = EvictionRule::First::kAny}, 1000, 10).keys, 0u);
  for (const char* tag : {"a", "b"}) {
    for (uint64_t before = target.KeyCount(0); DeleteInSlot(target.context(), 0, Key(tag).slot, 5); before -= 5) {
      EXPECT_EQ(target.KeyCount(0), before - 5);
    }
  }
  target.End();
  EXPECT_EQ(target.KeyCount(0), 0u);
}

TEST(SlotImport, RefusesWhatIsNotAboutItsSlots) {
  const std::vector<std::vector<std::string_view>> effects = {{"FLUSHALL"},         {"SET", "c", "1"},
                                                              {"RENAME", "a", "b"}, {"MOVE", "a", "1"},
                                                              {"LIBRESET"},         {"RESTORE", "a", "0", "junk"}};
  for (const auto& words : effects) {
    std::string body;
    AppendResp(words, &body);
    EXPECT_TRUE(absl::IsDataLoss(SlotImport().Read(body, Move(1).slots))) << words[0];
  }
}

}  // namespace
}  // namespace skein::storage

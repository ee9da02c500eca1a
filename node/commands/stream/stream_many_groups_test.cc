// Deleting entries from a stream whose groups are found through storage::GroupIndex.
#include <algorithm>
#include <cstdint>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "node/commands/stream/stream_groups_testing.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"

namespace skein::node {
namespace {

class ManyConsumerGroups : public ConsumerGroups {
 protected:
  storage::Entry* entry() { return h_.shard(0).keyspace().db(0).Find(storage::Key("s")); }
  storage::Stream stream() { return storage::Stream(*entry()); }
  // Runs a command in which {0} and {1} stand for these numbers.
  std::string Do(const char* command, uint64_t first, uint64_t second = 0) {
    return Ask(fmt::format(fmt::runtime(command), first, second));
  }
  void CreateGroups(int count, int position) {
    for (int group = 0; group < count; ++group) Do("XGROUP CREATE s {0} {1} MKSTREAM", group, position);
  }
  // These two visit all groups.
  bool IsPending(uint64_t id) {
    bool pending = false;
    stream().groups().ForEach([&](const auto& group) { pending |= group.pending().Find({id, 0}) != nullptr; });
    return pending;
  }
  bool IsNeeded(uint64_t id) {
    bool unread = false;
    stream().groups().ForEach([&](const auto& group) { unread |= group.position().last_id.ms < id; });
    return unread || IsPending(id);
  }
};

TEST_F(ManyConsumerGroups, ADeletionVisitsOnlyTheGroupsThatItConcerns) {
  AddEntries(200);
  CreateGroups(300, 200);
  // Each group has pending entries on both sides of those that are deleted.
  for (int group = 0; group < 300; ++group) Do("XCLAIM s {0} c 0 1 200 FORCE", group);
  h_.Run("XDEL s 1 2");
  uint64_t id = 3;
  for (const std::string command :
       {"XDEL s {0}", "XDELEX s DELREF IDS 1 {0}", "XDELEX s ACKED IDS 1 {0}", "XACKDEL s {0} IDS 1 {0}",
        "XACKDEL s {0} DELREF IDS 1 {0}", "XACKDEL s {0} ACKED IDS 1 {0}", "XTRIM s MINID {0}-1 DELREF",
        "XTRIM s MINID {0}-1 ACKED"}) {
    for (int i = 0; i < 10; ++i, ++id) {
      Do("XCLAIM s {0} c 0 {0} FORCE", id);
      const uint64_t before = stream().group_index()->visits();
      if (Do(command.c_str(), id) != "1") {
        Do("XACK s {0} {0}", id);
        ASSERT_EQ(Do(command.c_str(), id), "1") << command;
      }
      ASSERT_LT(stream().group_index()->visits() - before, 6u) << command;
    }
  }
  EXPECT_GE(stream().group_index()->visits(), 30u);
}

TEST_F(ManyConsumerGroups, EachGroupAcknowledgesAnEntryWithAFewVisits) {
  CreateGroups(100, 0);
  AddEntries(10);
  for (int id = 1; id <= 10; ++id) {
    for (int group = 0; group < 100; ++group) Do("XREADGROUP GROUP {0} c COUNT 2 STREAMS s >", group);
    for (int group = 0; group < 100; ++group)
      ASSERT_EQ(Do("XACKDEL s {0} ACKED IDS 1 {1}", group, id), group < 99 ? "2" : "1");
  }
  EXPECT_LT(stream().group_index()->visits(), 6 * 1000u);
}

TEST_F(ManyConsumerGroups, TheIndexShrinksWhenPendingEntriesGoInBulk) {
  CreateGroups(20, 0);
  AddEntries(100);
  for (int group = 0; group < 20; ++group) Do("XREADGROUP GROUP {0} c COUNT 80 STREAMS s >", group);
  for (int id = 81; id <= 100; ++id) Do("XDELEX s DELREF IDS 1 {0}", id);
  EXPECT_GT(stream().group_index()->bytes(), 30'000u);
  for (int group = 0; group < 20; ++group) Do(group < 9 ? "XGROUP DESTROY s {0}" : "XGROUP DELCONSUMER s {0} c", group);
  for (int steps = 0; Sweep(); ++steps) ASSERT_LT(steps, 10);
  EXPECT_LT(stream().group_index()->bytes(), 5000u);
}

TEST_F(ManyConsumerGroups, TheIndexAgreesWithVisitingAllGroups) {
  static constexpr const char* kChanges[] = {"XCLAIM s {0} c 0 {1} FORCE",
                                             "XCLAIM s {0} d 0 {1} FORCE",
                                             "XNACK s {0} FAIL IDS 1 {1} FORCE",
                                             "XACK s {0} {1}",
                                             "XAUTOCLAIM s {0} c 0 {1} COUNT 3",
                                             "XREADGROUP GROUP {0} c COUNT 2 STREAMS s >",
                                             "XGROUP SETID s {0} $",
                                             "XGROUP SETID s {0} {1}",
                                             "XGROUP DELCONSUMER s {0} c",
                                             "XGROUP DESTROY s {0}",
                                             "XGROUP CREATE s {0} $",
                                             "XGROUP CREATE s {0} {1}",
                                             "COPY s copy REPLACE"};
  std::mt19937 random(1);
  std::set<uint64_t> ids;
  uint64_t last = 0, acknowledged = 0;
  CreateGroups(30, 0);
  for (int step = 0; step < 1500; ++step) {
    while (ids.size() < 50) Do("XADD s {0} f v", *ids.insert(++last).first);
    const auto some_id = [&] { return *std::next(ids.begin(), random() % ids.size()); };
    for (int group = 0; step % 10 == 0 && group < 30; ++group) Do("XGROUP SETID s {0} {1}", group, last - 5);
    for (int i = 0; i < 5; ++i) {
      const uint64_t change = random() % std::size(kChanges), group = random() % 30;
      Do(kChanges[change], group, some_id());
    }
    const uint64_t id = some_id(), choice = random() % 10;
    if (choice < 5) {
      const bool needed = IsNeeded(id);
      ASSERT_EQ(Do("XDELEX s ACKED IDS 1 {0}", id), needed ? "2" : "1") << step;
      if (!needed) acknowledged += ids.erase(id);
    } else if (choice < 7) {
      ASSERT_EQ(Do(choice == 5 ? "XDEL s {0}" : "XDELEX s DELREF IDS 1 {0}", id), std::to_string(ids.erase(id)));
      ASSERT_TRUE(choice == 5 || !IsPending(id)) << step;
      stream().groups().ForEach([id](const auto& group) {
        EXPECT_EQ(group.pending().CountInStream({{id, 0}, {id, 0}}), 0u);
      });
    } else if (choice < 9) {
      std::vector<uint64_t> gone;
      for (const uint64_t one : ids) {
        if (gone.size() < 3 && (choice == 7 || !IsNeeded(one))) gone.push_back(one);
      }
      ASSERT_EQ(Ask(choice == 7 ? "XTRIM s MAXLEN 47 DELREF" : "XTRIM s MAXLEN 47 ACKED"), std::to_string(gone.size()));
      for (const uint64_t one : gone)
        ASSERT_TRUE(ids.erase(one) == 1 && !stream().Has({one, 0}) && !IsPending(one)) << step;
    } else {
      Sweep();
      storage::Relocator relocator(50, storage::Relocator::Moves::kAll);
      storage::EntryOps::RelocateValue(entry(), 0, &relocator);
    }
  }
  EXPECT_GT(acknowledged, 50u);
  EXPECT_GT(stream().group_index()->visits(), 1000u);
  ExpectReplayEqual();
}

}  // namespace
}  // namespace skein::node

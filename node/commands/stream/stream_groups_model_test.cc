// Consumer groups: seeded commands against plain maps.
#include <algorithm>
#include <cstdint>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "node/commands/stream/stream_groups_testing.h"

namespace skein::node {
namespace {

// One group of a stream whose IDs are whole numbers. Each method returns the expected reply, as Flat gives it.
class GroupModel {
 public:
  std::string Add() { return IdText(*entries_.insert(++last_added_).first); }
  std::string Delete(uint64_t id) { return std::to_string(entries_.erase(id)); }
  std::string Acknowledge(uint64_t id) { return std::to_string(pending_.erase(id) + pending_.erase(id + 1)); }
  std::string SetId(uint64_t id) {
    last_delivered_ = id;
    return "+OK";
  }
  std::string ReadNew(const std::string& consumer, size_t count, int64_t now) {
    const std::string reply = Deliver(consumer, count, now, "");
    return reply.empty() ? "nil" : "s" + reply;
  }
  std::string ReadHistory(const std::string& consumer, uint64_t after, size_t count, int64_t now) {
    std::string reply = "s";
    for (auto at = pending_.upper_bound(after); at != pending_.end() && count > 0; ++at) {
      if (at->second.consumer != consumer) continue;
      --count;
      if (entries_.contains(at->first)) at->second = {consumer, now, at->second.count + 1};
      reply += " " + IdText(at->first) + (entries_.contains(at->first) ? " f v" : " nil");
    }
    return reply;
  }
  std::string Claim(const std::string& consumer, uint64_t id, int64_t min_idle, int64_t now) {
    if (!entries_.contains(id)) pending_.erase(id);
    const auto at = pending_.find(id);
    if (at == pending_.end() || now - at->second.time < min_idle) return "";
    at->second = {consumer, now, at->second.count + 1};
    return IdText(id) + " f v";
  }
  // XREADGROUP CLAIM.
  std::string ReadIdle(const std::string& consumer, size_t count, int64_t min_idle, int64_t now) {
    std::set<std::pair<int64_t, uint64_t>> idle;
    for (const auto& [id, one] : pending_) {
      if (entries_.contains(id) && now - one.time >= min_idle) idle.emplace(one.time, id);
    }
    std::string reply;
    for (auto at = idle.begin(); at != idle.end() && count > 0; ++at, --count) {
      Delivered& one = pending_[at->second];
      reply += fmt::format(" {} f v {} {}", IdText(at->second), now - one.time, one.count);
      one = {consumer, now, one.count + 1};
    }
    reply += Deliver(consumer, count, now, " 0 0");
    return reply.empty() ? "nil" : "s" + reply;
  }
  std::string DeleteConsumer(const std::string& consumer) {
    return std::to_string(std::erase_if(pending_, [&](const auto& one) { return one.second.consumer == consumer; }));
  }
  std::string Release(uint64_t id) {
    const auto at = pending_.find(id);
    if (at != pending_.end()) at->second = {"", 0, at->second.count};
    return at == pending_.end() ? "0" : "1";
  }
  // XTRIM MAXLEN with KEEPREF, DELREF or ACKED.
  std::string Trim(size_t length, std::string_view references) {
    const size_t before = entries_.size();
    for (auto at = entries_.begin(); at != entries_.end() && entries_.size() > length;) {
      if (references == "DELREF") pending_.erase(*at);
      const bool spared = references == "ACKED" && (*at > last_delivered_ || pending_.contains(*at));
      at = spared ? std::next(at) : entries_.erase(at);
    }
    return std::to_string(before - entries_.size());
  }
  // XSETID, which lets the IDs of deleted and trimmed entries be used again.
  std::string SetLastAdded(uint64_t id) {
    last_added_ = id;
    return "+OK";
  }
  void SkipId() { ++last_added_; }
  std::string Summary() const {
    if (pending_.empty()) return "0 nil nil nil";
    std::map<std::string, int> counts;
    for (const auto& [id, one] : pending_) ++counts[one.consumer];
    counts.erase("");
    std::string reply = fmt::format("{} {}-0 {}-0", pending_.size(), pending_.begin()->first, pending_.rbegin()->first);
    for (const auto& [consumer, count] : counts) reply += fmt::format(" {} {}", consumer, count);
    return reply;
  }
  // Of all consumers if `consumer` is empty.
  std::string Pending(const std::string& consumer, int64_t now, int64_t min_idle = 0) const {
    std::string reply;
    for (const auto& [id, one] : pending_) {
      if ((!consumer.empty() && one.consumer != consumer) || now - one.time < min_idle) continue;
      reply += fmt::format("{}{} {} {} {}", reply.empty() ? "" : " ", IdText(id), one.consumer,
                           one.consumer.empty() ? -1 : now - one.time, one.count);
    }
    return reply;
  }
  uint64_t last_added() const { return last_added_; }
  const std::set<uint64_t>& entries() const { return entries_; }

 private:
  struct Delivered {
    std::string consumer;  // empty: released
    int64_t time, count;
  };
  static std::string IdText(uint64_t id) { return std::to_string(id) + "-0"; }
  std::string Deliver(const std::string& consumer, size_t count, int64_t now, const char* suffix) {
    std::string reply;
    for (auto at = entries_.upper_bound(last_delivered_); at != entries_.end() && count-- > 0; ++at) {
      pending_[last_delivered_ = *at] = {consumer, now, 1};
      reply += " " + IdText(*at) + " f v" + suffix;
    }
    return reply;
  }

  std::set<uint64_t> entries_;
  std::map<uint64_t, Delivered> pending_;
  uint64_t last_added_ = 0, last_delivered_ = 0;
};

// A command, and the reply that the model expects.
std::pair<std::string, std::string> RandomGroupCommand(std::mt19937& random, GroupModel& model, int64_t now) {
  const std::string who = "c" + std::to_string(random() % (random() % 2 == 0 ? 3 : 80));
  const uint64_t id = random() % (model.last_added() + 2), choice = random() % 1000;
  const size_t count = 1 + random() % 30;
  if (choice < 450) {
    const std::string added = model.Add();
    return {"XADD s " + added + " f v", added};
  }
  if (choice < 480) return {fmt::format("XDEL s {}", id), model.Delete(id)};
  if (choice < 620) return {fmt::format("XACK s g {} {}", id, id + 1), model.Acknowledge(id)};
  const std::string read = fmt::format("XREADGROUP GROUP g {} COUNT {} STREAMS s ", who, count);
  if (choice < 720) return {read + ">", model.ReadNew(who, count, now)};
  if (choice < 780) return {read + std::to_string(id), model.ReadHistory(who, id, count, now)};
  if (choice < 800) {
    return {fmt::format("XREADGROUP GROUP g {} COUNT {} CLAIM {} STREAMS s >", who, count, id),
            model.ReadIdle(who, count, static_cast<int64_t>(id), now)};
  }
  if (choice < 980) return {fmt::format("XCLAIM s g {} 500 {}", who, id), model.Claim(who, id, 500, now)};
  if (choice < 982) return {fmt::format("XGROUP SETID s g {}", id), model.SetId(id)};
  if (choice < 988) return {"XGROUP DELCONSUMER s g " + who, model.DeleteConsumer(who)};
  if (choice < 994) return {"XPENDING s g IDLE 300 - + 99999 " + who, model.Pending(who, now, 300)};
  return {"XPENDING s g - + 99999 " + who, model.Pending(who, now)};
}

class ConsumerGroupsModel : public ConsumerGroups, public testing::WithParamInterface<uint32_t> {};

TEST_P(ConsumerGroupsModel, FollowsAModelAndLeavesCopiesAlone) {
  std::mt19937 random(GetParam());
  GroupModel model;
  h_.Run("XGROUP CREATE s g 0 MKSTREAM");
  std::string copied = Ask("XINFO STREAM copy FULL COUNT 0");
  for (int step = 1; step <= 8000; ++step) {
    const auto [command, expected] = RandomGroupCommand(random, model, ++h_.now_ms);
    ASSERT_EQ(Ask(command), expected) << command;
    if (step % 1000 != 0) continue;
    ASSERT_EQ(Ask("XPENDING s g - + 99999"), model.Pending("", h_.now_ms));
    ASSERT_EQ(Ask("XINFO STREAM copy FULL COUNT 0"), copied);
    h_.Run("COPY s new");
    h_.Run("RENAME new copy");
    copied = Ask("XINFO STREAM s FULL COUNT 0");
    h_.Run({"RESTORE", "restored", "0", Payload("s"), "REPLACE"});
    ASSERT_EQ(Ask("XINFO STREAM restored FULL COUNT 0"), copied);
  }
  ExpectReplayEqual();
}

using Exchanges = std::vector<std::pair<std::string, std::string>>;

// Adds entries, and has three consumers read them in turns.
void AddBacklog(std::mt19937& random, GroupModel& model, int64_t now, Exchanges* all) {
  for (int i = 0; i < 2000; ++i) {
    if (random() % 50 == 0) model.SkipId();
    const std::string added = model.Add();
    all->emplace_back("XADD s " + added + " f v", added);
  }
  const size_t count = random() % 2 == 0 ? 7 : 700;
  for (size_t i = 0; i * count < 1900; ++i) {
    const std::string who = "c" + std::to_string(i % 3);
    all->emplace_back(fmt::format("XREADGROUP GROUP g {} COUNT {} STREAMS s >", who, count),
                      model.ReadNew(who, count, now));
  }
}

// Commands on hundreds of entries at once, which abandon them or cut them out of the trees.
Exchanges RandomBulkCommands(std::mt19937& random, GroupModel& model, int64_t now) {
  const std::string who = "c" + std::to_string(random() % 3);
  const uint64_t choice = random() % 100, size = model.entries().size();
  const uint64_t id = size == 0 ? 1 : *std::next(model.entries().begin(), static_cast<ptrdiff_t>(random() % size));
  Exchanges all;
  const auto add = [&all](const std::string& command, const std::string& reply) { all.emplace_back(command, reply); };
  if (choice < 15 || size < 500) {
    AddBacklog(random, model, now, &all);
  } else if (choice < 30) {
    add("XGROUP DELCONSUMER s g " + who, model.DeleteConsumer(who));
  } else if (choice < 55) {
    const char* const references = choice < 33 ? "KEEPREF" : choice < 44 ? "DELREF" : "ACKED";
    const size_t length = size - random() % (random() % 3 == 0 ? 20 : size);
    add(fmt::format("XTRIM s MAXLEN {} {}", length, references), model.Trim(length, references));
  } else if (choice < 80) {
    for (uint64_t one = id, step = 1 + random() % 4; one < id + 300; one += step) {
      if (choice < 65) add(fmt::format("XDEL s {}", one), model.Delete(one));
      if (choice >= 65 && choice < 72) add(fmt::format("XNACK s g FAIL IDS 1 {}", one), model.Release(one));
      if (choice >= 72) add(fmt::format("XACK s g {} {}", one, one + 1), model.Acknowledge(one));
    }
  } else if (choice < 90) {
    add(fmt::format("XREADGROUP GROUP g {} COUNT 600 CLAIM 2 STREAMS s >", who), model.ReadIdle(who, 600, 2, now));
  } else if (choice < 95) {
    add(fmt::format("XGROUP SETID s g {}", id), model.SetId(id));
  } else {
    add("XTRIM s MAXLEN 0", model.Trim(0, "KEEPREF"));
    for (const uint64_t last : {id, id + random() % 50}) {
      add(fmt::format("XSETID s {} MAXDELETEDID 0-1", std::max(last, model.last_added())), "+OK");
      add(fmt::format("XSETID s {}", last), model.SetLastAdded(last));
    }
  }
  add("XPENDING s g", model.Summary());
  return all;
}

TEST_P(ConsumerGroupsModel, FollowsAModelWhileAbandonedEntriesAreSwept) {
  std::mt19937 random(GetParam());
  GroupModel model;
  h_.Run("XGROUP CREATE s g 0 MKSTREAM");
  std::string copied = Ask("XINFO STREAM copy FULL COUNT 0");
  int sweeps = 0;
  for (int step = 1; step <= 80; ++step) {
    for (const auto& [command, expected] : RandomBulkCommands(random, model, ++h_.now_ms)) {
      ASSERT_EQ(Ask(command), expected) << command;
    }
    for (int i = 0; i < 10; ++i) {
      const auto [command, expected] = RandomGroupCommand(random, model, h_.now_ms);
      ASSERT_EQ(Ask(command), expected) << command;
    }
    sweeps += random() % 4 == 0 && Sweep();
    if (step % 10 != 0) continue;
    ASSERT_EQ(Ask("XPENDING s g - + 99999"), model.Pending("", h_.now_ms));
    ASSERT_EQ(Ask("XINFO STREAM copy FULL COUNT 0"), copied);
    copied = Ask("XINFO STREAM s FULL COUNT 0");
    h_.Run("COPY s copy REPLACE");
    if (step % 40 == 0) h_.Run({"RESTORE", "s", "0", Payload("s"), "REPLACE"});
    ASSERT_EQ(Ask("XINFO STREAM s FULL COUNT 0"), copied);
  }
  EXPECT_GT(sweeps, 0);
  ExpectReplayEqual();
}

// Two groups have the entries pending in a random pattern, so the trims depend on storage::PendingRanges.
TEST_P(ConsumerGroupsModel, AckedTrimsWhatNoGroupHasPending) {
  std::mt19937 random(GetParam());
  std::set<uint64_t> entries, pending[2];
  uint64_t last = 0, removed = 0;
  const auto add = [&](uint64_t count) {
    const uint64_t first = last + 1;
    while (count-- > 0) h_.Run(fmt::format("XADD s {} f v", *entries.insert(++last).first));
    for (const int group : {0, 1}) h_.Run(fmt::format("XREADGROUP GROUP {} c STREAMS s >", group));
    for (uint64_t id = first; id <= last; ++id) {
      const size_t group = random() % 2;
      pending[group].insert(id);
      pending[1 - group].erase(id);
      h_.Run(fmt::format("XACK s {} {}", 1 - group, id));
    }
  };
  for (const int group : {0, 1}) h_.Run(fmt::format("XGROUP CREATE s {} 0 MKSTREAM", group));
  for (int step = 0; step < 300; ++step) {
    if (entries.size() < 1500) add(1500);
    const uint64_t choice = random() % 100, id = *std::next(entries.begin(), random() % entries.size());
    const size_t group = random() % 2;
    if (choice < 85) {
      for (uint64_t one = id, end = id + (choice < 75 ? 1 : 400); one < end; ++one) {
        for (size_t g = choice < 80 ? 0 : group; g < 2; ++g) {
          ASSERT_EQ(Ask(fmt::format("XACK s {} {}", g, one)), std::to_string(pending[g].erase(one)));
        }
      }
    } else if (choice < 93) {
      ASSERT_EQ(Ask(fmt::format("XDEL s {}", id)), std::to_string(entries.erase(id)));
    } else if (choice < 96) {
      // The IDs are used again, by entries that are pending in no group.
      h_.Run("XTRIM s MAXLEN 0");
      h_.Run(fmt::format("XSETID s {} MAXDELETEDID 0-1", last));
      ASSERT_EQ(Ask(fmt::format("XSETID s {}", id)), "+OK");
      entries.clear();
      for (uint64_t one = id + 1; one <= last; ++one) h_.Run(fmt::format("XADD s {} f v", *entries.insert(one).first));
    } else {
      h_.Run(fmt::format("XGROUP {} s {} {}", choice < 98 ? "DELCONSUMER" : "DESTROY", group, choice < 98 ? "c" : ""));
      h_.Run(fmt::format("XGROUP CREATE s {} $", group));
      pending[group].clear();
    }
    const size_t before = entries.size(), length = random() % 3 == 0 ? 0 : before - std::min<size_t>(before, 2);
    std::erase_if(entries, [&, size = before](uint64_t one) mutable {
      return size > length && !pending[0].contains(one) && !pending[1].contains(one) && size-- > 0;
    });
    ASSERT_EQ(Ask(fmt::format("XTRIM s MAXLEN {} ACKED", length)), std::to_string(before - entries.size())) << step;
    removed += before - entries.size();
  }
  EXPECT_GT(removed, 1000u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ConsumerGroupsModel, testing::Values(1, 2));

}  // namespace
}  // namespace skein::node

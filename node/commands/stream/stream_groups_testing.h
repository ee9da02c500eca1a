// The fixture of the tests of consumer groups.
#ifndef SKEIN_NODE_COMMANDS_STREAM_STREAM_GROUPS_TESTING_H_
#define SKEIN_NODE_COMMANDS_STREAM_STREAM_GROUPS_TESTING_H_

#include <string>
#include <string_view>

#include "fmt/format.h"
#include "gtest/gtest.h"
#include "node/commands/harness.h"
#include "storage/shard/digest.h"
#include "storage/shard/group_effects.h"
#include "storage/shard/shard_testing.h"

namespace skein::node {

// The strings and numbers of RESP text, separated by spaces.
inline std::string Flat(std::string_view resp) {
  std::string flat;
  for (size_t end; (end = resp.find("\r\n")) != std::string_view::npos; resp.remove_prefix(end + 2)) {
    std::string_view line = resp.substr(0, end);
    if (line == "$-1" || line == "*-1") line = "nil";
    if (line.starts_with('*') || line.starts_with('$')) continue;
    flat.append(flat.empty() ? "" : " ").append(line.substr(line.starts_with(':') ? 1 : 0));
  }
  return flat;
}

class ConsumerGroups : public testing::Test {
 protected:
  std::string Ask(std::string_view line) { return Flat(h_.Run(line)); }
  // The effects that a command logs.
  std::string Effects(std::string_view line) {
    const size_t before = h_.log(0).records.size();
    h_.Run(line);
    return h_.log(0).records.size() == before ? "" : Flat(h_.log(0).records.back().body);
  }
  std::string Payload(const std::string& key) {
    const std::string reply = h_.Run("DUMP " + key);
    const size_t begin = reply.find('\n') + 1;
    return reply.substr(begin, reply.size() - begin - 2);
  }
  void AddEntries(int count) {
    for (int i = 1; i <= count; ++i) h_.Run(fmt::format("XADD s {} f v", i));
  }
  // One step. It is not logged, so a replay may take another amount of memory afterwards.
  bool Sweep() {
    swept_ = true;
    return storage::SweepPendingEntries(h_.shard(0).context());
  }
  void ExpectReplayEqual() {
    storage::Shard replayed(storage::ShardOptions{}, nullptr);
    for (const auto& record : h_.log(0).records) {
      ASSERT_TRUE(replayed.ApplyRecord(record.db, record.time, record.body).ok());
    }
    EXPECT_EQ(storage::PictureOf(replayed), storage::PictureOf(h_.shard(0)));
    EXPECT_EQ(storage::DigestOf(replayed).Hex(), storage::DigestOf(h_.shard(0)).Hex());
    if (!swept_ && !trimmed_acked_) {
      EXPECT_EQ(replayed.entry_bytes(), h_.shard(0).entry_bytes());
    }
  }

  Harness h_;
  bool swept_ = false;
  bool trimmed_acked_ = false;  // what such a trim remembers is not logged either
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_STREAM_STREAM_GROUPS_TESTING_H_

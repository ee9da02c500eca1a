#include "storage/log/staged_log.h"

#include <array>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "storage/log/memory_log.h"

namespace skein::storage {
namespace {

void AppendSeededRecords(EffectSink* sink, uint32_t seed) {
  std::minstd_rand random(seed);
  for (uint32_t record = 0; record <= seed % 5; ++record) {
    for (auto left = 1 + random() % 3; left > 0; --left) {
      const std::string value(seed % 50 == 0 ? 300'000 : random() % 200, static_cast<char>('a' + left));
      const std::array<std::string_view, 2> words{"key", value};
      const auto db = static_cast<uint32_t>(random() % 3);
      const auto slot = static_cast<uint16_t>(random() % 2);
      sink->AppendEffect(db, slot, {"SET", left == 2 ? "event" : "", words, {}, static_cast<uint8_t>(random() % 3)});
    }
    EXPECT_NE(sink->EndRecord(static_cast<UnixMillis>(uint64_t{seed} * 10 + random() % 100)), 0u);
    EXPECT_EQ(sink->EndRecord(0), 0u);
  }
}

std::string BytesOfBacklog(Log& log) {
  const auto cursor = log.backlog()->Pin(0);
  std::string bytes;
  for (iovec piece{}; cursor->lag() != 0; cursor->Skip(piece.iov_len)) {
    cursor->Peek(&piece, 1, cursor->lag());
    bytes.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
  }
  return bytes;
}

TEST(StagedLog, GivesTheBytesThatTheLogWritesDirectly) {
  MemoryLog direct, shared;
  for (MemoryLog* log : {&direct, &shared}) log->KeepBacklog(16 << 20);
  std::array<StagedLog, 2> stages;
  for (uint32_t seed = 1; seed < 120; ++seed) {
    StagedLog& staged = stages[seed % 2];
    AppendSeededRecords(&direct, seed);
    AppendSeededRecords(&staged, seed);
    ASSERT_EQ(staged.bytes(), direct.end() - shared.end());
    staged.MoveTo(&shared);
    for (MemoryLog* log : {&direct, &shared}) log->AppendTime(0);  // This records the latest time so far.
  }
  EXPECT_TRUE(BytesOfBacklog(shared) == BytesOfBacklog(direct));
}

}  // namespace
}  // namespace skein::storage

#include "storage/log/deferred_effects.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "gtest/gtest.h"
#include "storage/base/copy_once.h"
#include "storage/log/backlog.h"
#include "storage/log/memory_log.h"

namespace skein::storage {
namespace {

// Gives each effect to a plain log, and through DeferredEffects to another.
class DeferredEffectsTest : public testing::Test {
 protected:
  DeferredEffectsTest() {
    for (MemoryLog* log : {&plain_, &log_}) log->KeepBacklog(uint64_t{1} << 30);
    deferred_.AddDisposable(large_);
  }
  void Append(const LoggedEffect& effect, bool releases = true, uint32_t db = 0) {
    plain_.AppendEffect(db, 1, effect);
    deferred_.Append(log_, db, 1, effect, releases);
  }
  static std::string End(MemoryLog& log) {
    log.EndRecord(1);
    std::string bytes;
    iovec piece;
    for (const auto cursor = log.backlog()->Pin(0); cursor->Peek(&piece, 1, UINT64_MAX) != 0;) {
      bytes.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
      cursor->Skip(piece.iov_len);
    }
    return bytes;
  }
  bool LogsAreEqual() {
    deferred_.End(log_);
    return End(log_) == End(plain_);
  }
  bool released() const { return large_.find('\0') != std::string::npos; }

  std::string large_ = std::string(kLeastReleased + 5, 'v');
  MemoryLog plain_, log_;
  DeferredEffects deferred_;
};

TEST_F(DeferredEffectsTest, ReleasesTheArgumentAtTheEndAndKeepsTheOrder) {
  Append({"DEL", "before"});
  Append({"SET", std::string(100, 'k'), large_});
  Append({"DEL", std::string(100, 'a')}, /*releases=*/true, /*db=*/3);
  EXPECT_FALSE(released());
  EXPECT_TRUE(LogsAreEqual());
  EXPECT_TRUE(released());
}

TEST_F(DeferredEffectsTest, OnlyTheLastEffectOnAnArgumentReleasesIt) {
  Append({"HSET", "h", large_, "v"});
  Append({"HPERSIST", "h", std::string_view(large_).substr(2)});
  EXPECT_TRUE(LogsAreEqual());
  EXPECT_TRUE(released());
}

TEST_F(DeferredEffectsTest, AnEffectThatUsesAnArgumentTwiceKeepsIt) {
  Append({"HSET", "h", large_, large_});
  EXPECT_TRUE(LogsAreEqual());
  EXPECT_FALSE(released());
}

TEST_F(DeferredEffectsTest, KeepsWhatIsStillNeededOrNotDisposable) {
  const std::string other(kLeastReleased, 'o');
  Append({"SET", "k", other});
  Append({"DEL", large_}, /*releases=*/false);
  EXPECT_TRUE(LogsAreEqual());
  EXPECT_FALSE(released());
  EXPECT_EQ(other.find('\0'), std::string::npos);
}

TEST_F(DeferredEffectsTest, TooManyEffectsAreLoggedWithoutReleasingAnything) {
  Append({"SET", "k", large_});
  for (size_t i = 0; i < DeferredEffects::kMaxEffects; ++i) Append({"DEL", std::to_string(i)});
  EXPECT_TRUE(LogsAreEqual());
  EXPECT_FALSE(released());
}

}  // namespace
}  // namespace skein::storage

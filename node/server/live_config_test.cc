#include "node/server/live_config.h"

#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

// Keeps the callbacks of TurnOn for the test to call.
class SwitchedDataSet final : public storage::DataSet {
 public:
  void TurnOn(storage::AppendFsync /*fsync*/, SwitchCallbacks callbacks) override { turn_on = std::move(callbacks); }

  uint32_t shard_count() const override { return 1; }
  uint32_t databases() const override { return 1; }
  bool aside() const override { return false; }
  std::shared_ptr<storage::FileLock> lock() const override { return nullptr; }
  storage::Shard& shard(uint32_t /*index*/) override { std::abort(); }
  const storage::RecoveryReport& report() const override { std::abort(); }
  Stats stats() const override { return {}; }
  absl::Status Close() override { return absl::OkStatus(); }

  std::optional<SwitchCallbacks> turn_on;
};

class LiveConfigTest : public ::testing::Test {
 protected:
  static ConfigPtr InitialConfig() {
    auto config = std::make_shared<Config>();
    config->appendonly = false;
    config->client_loops = config->storage_shards = 2;
    return config;
  }
  LiveConfig::Hooks MakeHooks() {
    LiveConfig::Hooks hooks;
    hooks.changed = [this](const Config&, const Config& next) {
      EXPECT_EQ(&next, loops_.config().get());
      ++changes_;
    };
    hooks.password_set = [this](const std::string& password) { passwords_.push_back(password); };
    hooks.data = [this] { return &data_; };
    return hooks;
  }

  int changes_ = 0;
  std::vector<std::string> passwords_;
  SwitchedDataSet data_;
  Loops loops_{0, InitialConfig(), /*acl=*/nullptr};
  ClientEndpoints endpoints_;
  BusHandle bus_;
  LiveConfig settings_{&loops_, &endpoints_, &bus_, MakeHooks()};
};

TEST_F(LiveConfigTest, SetsAllDirectivesOrNone) {
  EXPECT_FALSE(settings_.Set({{"requirepass", "first"}, {"hz", "often"}}).ok());
  EXPECT_EQ(changes_, 0);
  ASSERT_TRUE(settings_.Set({{"requirepass", "second"}, {"hz", "20"}}).ok());
  EXPECT_EQ(changes_, 1);
  EXPECT_EQ(loops_.config()->requirepass, "second");
  EXPECT_EQ(passwords_, std::vector<std::string>{"second"});
}

TEST_F(LiveConfigTest, AppendonlyFollowsTheStateOfTheAof) {
  const ConfigPairs enable = {{"appendonly", "yes"}};
  EXPECT_TRUE(absl::IsFailedPrecondition(settings_.Set(enable)));
  absl::Status reply = absl::UnknownError("no reply");
  settings_.SetAndSwitchAof(enable, [&](const absl::Status& status) { reply = status; });
  ASSERT_TRUE(data_.turn_on.has_value()) << reply;
  EXPECT_FALSE(loops_.config()->appendonly);
  data_.turn_on->begun(absl::OkStatus());
  EXPECT_TRUE(reply.ok()) << reply;
  EXPECT_TRUE(loops_.config()->appendonly);
  data_.turn_on->ended(absl::InternalError("disk full"));
  EXPECT_FALSE(loops_.config()->appendonly);
}

TEST_F(LiveConfigTest, AFailedAofSwitchSetsNothing) {
  absl::Status reply;
  settings_.SetAndSwitchAof({{"appendonly", "yes"}, {"requirepass", "new"}}, [&](const absl::Status& s) { reply = s; });
  data_.turn_on->begun(absl::ResourceExhaustedError("no thread"));
  data_.turn_on->ended(absl::ResourceExhaustedError("no thread"));
  EXPECT_NE(reply.message().find("Unable to turn on AOF: no thread"), std::string::npos) << reply;
  EXPECT_EQ(changes_, 0);
  EXPECT_TRUE(passwords_.empty());
}

TEST_F(LiveConfigTest, TheStepRunsOnlyIfEverythingElseIsPrepared) {
  absl::Status reply;
  settings_.SetAfter(
      {{"requirepass", "new"}, {"cluster-secret-file", "/nonexistent"}}, [](const ConfigControl::Done&) { FAIL(); },
      [&](const absl::Status& status) { reply = status; });
  EXPECT_FALSE(reply.ok());
  EXPECT_EQ(changes_, 0);
}

TEST_F(LiveConfigTest, AWaitingChangeStaysPossibleAndKeepsLaterOnes) {
  constexpr char kSecret[] = "0123456789abcdef";
  absl::Status reply = absl::UnknownError("no reply");
  settings_.SetAndSwitchAof({{"appendonly", "yes"}, {"cluster-secret", kSecret}, {"cluster-shared-state", "yes"}},
                            [&](const absl::Status& status) { reply = status; });
  ASSERT_TRUE(data_.turn_on.has_value()) << reply;
  EXPECT_NE(settings_.Set({{"cluster-secret", ""}}).message().find("in progress"), std::string::npos);
  EXPECT_TRUE(settings_.Set({{"hz", "20"}}).ok());
  EXPECT_EQ(settings_.credentials().secrets(), nullptr);

  data_.turn_on->begun(absl::OkStatus());
  EXPECT_TRUE(reply.ok()) << reply;
  EXPECT_EQ(loops_.config()->hz, 20u);
  EXPECT_TRUE(loops_.config()->appendonly && loops_.config()->cluster_shared_state);
  EXPECT_NE(settings_.credentials().secrets(), nullptr);
}

TEST_F(LiveConfigTest, AChangeMayNotMakeAWaitingOneInvalid) {
  ASSERT_TRUE(settings_.Set({{"cluster-secret", "0123456789abcdef"}}).ok());
  ConfigControl::Done report;
  settings_.SetAfter(
      {{"cluster-shared-state", "yes"}}, [&](ConfigControl::Done done) { report = std::move(done); },
      [](const absl::Status&) {});
  EXPECT_FALSE(settings_.Set({{"cluster-secret", ""}}).ok());
  report(absl::UnavailableError("no majority"));
  EXPECT_FALSE(loops_.config()->cluster_shared_state);
  EXPECT_TRUE(settings_.Set({{"cluster-secret", ""}}).ok());
}

TEST_F(LiveConfigTest, AnInheritedLayoutDoesNotReplaceTheConfiguredOne) {
  settings_.SetInheritedLayout({.shards = 3, .databases = 4});
  settings_.SetInheritedLayout({.shards = 5, .databases = 4});
  EXPECT_EQ(loops_.config()->storage_shards, 5u);
  EXPECT_EQ(ConfiguredShape(*loops_.config()).shards, 2u);
}

TEST_F(LiveConfigTest, LoadedDataIsConfiguredEvenIfItsLayoutIsUnchanged) {
  const ConfigPtr before = loops_.config();
  settings_.SetLoadedLayout(ConfiguredShape(*before));
  EXPECT_EQ(loops_.config().get(), before.get());
  EXPECT_EQ(changes_, 1);
}

}  // namespace
}  // namespace skein::node

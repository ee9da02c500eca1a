// A node exchanges its data set while the bus thread reads its positions.
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <utility>

#include "gtest/gtest.h"
#include "node/server/loop_impl.h"
#include "node/tests/node_testing.h"

namespace skein::node {
namespace {

// One empty storage shard, which its loop receives only once `release` is set.
class HeldDataSet final : public storage::DataSet {
 public:
  uint32_t shard_count() const override { return 1; }
  uint32_t databases() const override { return shard_.databases(); }
  bool aside() const override { return false; }
  std::shared_ptr<storage::FileLock> lock() const override { return nullptr; }
  storage::Shard& shard(uint32_t /*index*/) override { return shard_; }
  storage::Saver* saver() override {
    if (EventLoop::Current() != nullptr && !std::exchange(asked_, true)) {
      reached.set_value();
      release.get_future().wait();
    }
    return nullptr;
  }
  const storage::RecoveryReport& report() const override { return report_; }
  Stats stats() const override { return {}; }
  absl::Status Close() override { return absl::OkStatus(); }

  std::promise<void> reached, release;

 private:
  bool asked_ = false;
  storage::RecoveryReport report_;
  storage::Shard shard_{storage::ShardOptions{.index = 0, .count = 1, .databases = 1}, nullptr};
};

TEST(Rehost, TheBusWaitsUntilTheLoopsHaveTheNewShards) {
  auto config = std::make_shared<Config>();
  config->bind = {"127.0.0.1"};
  config->client_loops = config->storage_shards = 1;
  config->cluster_enabled = true;
  config->appendonly = false;
  config->dbfilename = "there-is-none.rdb";
  std::function<void(bus::DataPlane*)> read_positions;
  NodeOptions options;
  options.config = config;
  options.any_port = true;
  options.start_bus = [&](const bus::BusOptions&,
                          bus::BusCallbacks callbacks) -> absl::StatusOr<std::unique_ptr<bus::Bus>> {
    read_positions = callbacks.data_plane;
    auto bus = std::make_unique<HandBus>(std::move(callbacks));
    bus->Change(&AloneWithAllSlots);
    return bus;
  };
  absl::StatusOr<std::unique_ptr<NodeImpl>> node = NodeImpl::Start(std::move(options));
  ASSERT_TRUE(node.ok()) << node.status();

  std::unique_ptr<storage::DataSet> data = std::make_unique<HeldDataSet>();
  auto* const held = static_cast<HeldDataSet*>(data.get());
  (*node)->data().EndServing();
  auto exchanged =
      std::async(std::launch::async, [&] { return Await([&] { return (*node)->data_control().Exchange(&data); }); });
  held->reached.get_future().wait();
  bus::DataPlane plane;
  auto read = std::async(std::launch::async, [&] { read_positions(&plane); });
  EXPECT_EQ(read.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
  held->release.set_value();
  EXPECT_TRUE(exchanged.get());
  read.wait();
  EXPECT_EQ(plane.positions.size(), 1u);
}

}  // namespace
}  // namespace skein::node

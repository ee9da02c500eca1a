#include "node/server/bus_handle.h"

#include <memory>
#include <string>

#include "gtest/gtest.h"
#include "node/tests/node_testing.h"

namespace skein::node {
namespace {

TEST(BusHandle, EarlyCallbacksRunInOrderOnceTheBusIsAvailable) {
  BusHandle handle;
  std::string calls;
  const auto call = [&](char name) {
    handle.WhenAttached([&, name] { calls += handle.get() != nullptr ? name : '?'; });
  };
  call('a');
  call('b');
  EXPECT_EQ(calls, "");
  handle.Attach(std::make_unique<HandBus>(bus::BusCallbacks()));
  EXPECT_EQ(calls, "ab");
  call('c');
  EXPECT_EQ(calls, "abc");
  handle.Reset();
  EXPECT_EQ(handle.get(), nullptr);
}

}  // namespace
}  // namespace skein::node

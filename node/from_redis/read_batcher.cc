#include "node/from_redis/read_batcher.h"

#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

namespace skein::node {
namespace {

constexpr int kReadBatchBytes = 192 << 10;
constexpr timespec kReadBatchPeriod{.tv_sec = 0, .tv_nsec = 5'000'000};

void SetLowWaterMark(int socket, int bytes) { setsockopt(socket, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes)); }

}  // namespace

ReadBatcher::ReadBatcher(uv_loop_t* loop, int socket, std::function<void()> read)
    : socket_(socket), timer_(timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC)) {
  const itimerspec times{.it_interval = kReadBatchPeriod, .it_value = kReadBatchPeriod};
  const auto on_time = [timer = timer_, read = std::move(read)](int) {
    if (uint64_t periods = 0; ::read(timer, &periods, sizeof(periods)) > 0) read();
  };
  if (timer_ < 0 || timerfd_settime(timer_, 0, &times, nullptr) != 0 || !watch_.Open(loop, timer_, on_time)) return;
  watch_.Arm(UV_READABLE);
  SetLowWaterMark(socket_, kReadBatchBytes);
}

ReadBatcher::~ReadBatcher() {
  SetLowWaterMark(socket_, 1);
  watch_.Close();
  if (timer_ >= 0) close(timer_);
}

}  // namespace skein::node

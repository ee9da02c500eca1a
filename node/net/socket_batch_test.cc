#include "node/net/socket_batch.h"

#include <errno.h>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

namespace skein::node {
namespace {

// Two ends of a connection.
struct Pair {
  Pair() { EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0); }
  ~Pair() {
    for (const int fd : ends) {
      if (fd >= 0) close(fd);
    }
  }
  void CloseOther() {
    close(ends[1]);
    ends[1] = -1;
  }
  void Say(const std::string& text) {
    EXPECT_EQ(write(ends[1], text.data(), text.size()), static_cast<ssize_t>(text.size()));
  }
  std::string Hear() {
    char text[64];
    const ssize_t n = read(ends[1], text, sizeof text);
    return {text, n > 0 ? static_cast<size_t>(n) : 0};
  }
  int ends[2];
};

// From now on this thread cannot make the call, as in a container that forbids it.
void Forbid(uint32_t call) {
  sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const sock_fprog filter{std::size(steps), steps};
  ASSERT_EQ(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
  ASSERT_EQ(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), 0);
}

void ExpectToServe(SocketBatch* batch) {
  Pair pairs[3];
  pairs[0].Say("one");
  pairs[2].Say("three");
  char input[3][8];
  SocketBatch::Transfer in[3], out[3];
  std::string replies[] = {"1", "22", "333"};
  for (int i = 0; i < 3; ++i) {
    in[i] = {pairs[i].ends[0], input[i], sizeof input[i]};
    out[i] = {pairs[i].ends[0], replies[i].data(), replies[i].size()};
  }
  batch->Receive(in);
  EXPECT_EQ(std::string(input[0], 3), "one");
  EXPECT_EQ(std::string(input[2], 5), "three");
  EXPECT_EQ((std::array{in[0].result, in[1].result, in[2].result}), (std::array<ssize_t, 3>{3, -EAGAIN, 5}));
  batch->Send(out);
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(out[i].result, i + 1);
    EXPECT_EQ(pairs[i].Hear(), replies[i]);
  }
}

// What holds with a ring holds without.
class SocketBatchTest : public testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    if (!GetParam()) return;
    if (const int error = batch_.Open(); error != 0) GTEST_SKIP() << "no io_uring here: " << std::strerror(error);
  }
  SocketBatch batch_;
};
INSTANTIATE_TEST_SUITE_P(, SocketBatchTest, testing::Bool(),
                         [](const auto& info) { return info.param ? "Ring" : "Plain"; });

TEST_P(SocketBatchTest, ServesSeveralSocketsAgainAndAgain) {
  for (int i = 0; i < 100; ++i) ExpectToServe(&batch_);
  EXPECT_EQ(batch_.open(), GetParam());
}

TEST_P(SocketBatchTest, GivesEachItsOwnEndOrError) {
  Pair ended, reset, well;
  ended.CloseOther();
  EXPECT_EQ(write(reset.ends[0], "unread", 6), 6);
  reset.CloseOther();
  well.Say("x");
  char byte[4];
  SocketBatch::Transfer in[] = {
      {ended.ends[0], &byte[0], 1}, {reset.ends[0], &byte[1], 1}, {-1, &byte[2], 1}, {well.ends[0], &byte[3], 1}};
  batch_.Receive(in);
  EXPECT_EQ(in[0].result, 0);
  EXPECT_EQ(in[1].result, -ECONNRESET);
  EXPECT_EQ(in[2].result, -EBADF);
  EXPECT_EQ(in[3].result, 1);
  // No signal comes of it.
  SocketBatch::Transfer out[] = {{ended.ends[0], byte, 1}, {well.ends[0], byte, 1}};
  batch_.Send(out);
  EXPECT_EQ(out[0].result, -EPIPE);
  EXPECT_EQ(out[1].result, 1);
}

TEST_P(SocketBatchTest, DoesNotWaitForRoom) {
  Pair full, well;
  std::vector<char> much(64u << 20, 'x');
  SocketBatch::Transfer out[] = {{full.ends[0], much.data(), much.size()}, {well.ends[0], much.data(), 1}};
  batch_.Send(out);
  EXPECT_GT(out[0].result, 0);
  EXPECT_LT(out[0].result, static_cast<ssize_t>(much.size()));
  EXPECT_EQ(out[1].result, 1);
  batch_.Send(out);
  EXPECT_EQ(out[0].result, -EAGAIN);
  EXPECT_EQ(out[1].result, 1);
}

TEST_P(SocketBatchTest, ServesAnotherThreadOnceTheFirstHasEnded) {
  std::thread([this] { ExpectToServe(&batch_); }).join();
  std::thread([this] { ExpectToServe(&batch_); }).join();
  EXPECT_EQ(batch_.open(), GetParam());
}

TEST(SocketBatch, DoesWithoutARingThatIsRefused) {
  std::thread([] {
    Forbid(__NR_io_uring_setup);
    SocketBatch batch;
    EXPECT_EQ(batch.Open(), EPERM);
    EXPECT_FALSE(batch.open());
    ExpectToServe(&batch);
  }).join();
}

TEST_P(SocketBatchTest, DoesWithoutARingThatFails) {
  std::thread([this] {
    Forbid(__NR_io_uring_enter);
    ExpectToServe(&batch_);
  }).join();
  EXPECT_FALSE(batch_.open());
}

}  // namespace
}  // namespace skein::node

#include "node/service/background.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "storage/base/thread.h"

namespace skein::node {
namespace {

constexpr std::string_view kServes = "+";

absl::Status Failed(const char* what) {
  return absl::FailedPreconditionError(std::string("'daemonize yes': ") + what + ": " + strerror(errno));
}

std::string ReadToEnd(int fd) {
  std::string text;
  char block[4096];
  while (true) {
    const ssize_t n = read(fd, block, sizeof(block));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return text;
    text.append(block, static_cast<size_t>(n));
  }
}

// The process that was started: ends as the start of `child` goes. Without the handlers and buffers that both have.
[[noreturn]] void AwaitChild(pid_t child, int verdict) {
  const std::string said = ReadToEnd(verdict);
  if (said == kServes) _exit(EXIT_SUCCESS);
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  if (!said.empty()) {
    dprintf(STDERR_FILENO, "skein-node: %s\n", said.c_str());
  } else if (WIFSIGNALED(status)) {
    dprintf(STDERR_FILENO, "skein-node: the background process was terminated by signal %d (%s)\n", WTERMSIG(status),
            strsignal(WTERMSIG(status)));
  }
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  _exit(code != 0 ? code : EXIT_FAILURE);
}

}  // namespace

absl::StatusOr<Background> Background::Enter(const std::string& folder) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return Failed("pipe");
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child < 0) {
    const absl::Status status = errno == EAGAIN ? storage::NoteThreadFailure("main", errno) : Failed("fork");
    close(ends[0]);
    close(ends[1]);
    return status;
  }
  if (child != 0) {
    close(ends[1]);
    AwaitChild(child, ends[0]);
  }
  close(ends[0]);
  Background background(ends[1]);
  setsid();
  if (chdir(folder.c_str()) != 0) return Failed(folder.c_str());
  const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
  if (null < 0) return Failed("/dev/null");
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(null, stream);
  if (null > STDERR_FILENO) close(null);
  return background;
}

Background::~Background() {
  if (verdict_ >= 0) close(verdict_);
}

void Background::Tell(std::string_view why) {
  if (verdict_ < 0) return;
  std::string_view text = why.empty() ? kServes : why;
  while (!text.empty()) {
    const ssize_t n = write(verdict_, text.data(), text.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) break;  // nobody waits any more
    text.remove_prefix(static_cast<size_t>(n));
  }
  close(std::exchange(verdict_, -1));
}

}  // namespace skein::node

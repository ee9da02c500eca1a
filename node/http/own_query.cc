#include "node/http/own_query.h"

#include <errno.h>
#include <hiredis/hiredis.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::node {

OwnQuery::OwnQuery(const Serve& serve, const std::vector<std::string_view>& commands)
    : expected_(commands.size()), reader_(redisReaderCreate(), redisReaderFree) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
    End(absl::UnavailableError(absl::StrCat("cannot open an internal connection to the node: ", std::strerror(errno))));
    return;
  }
  fd_ = ends[0];
  serve(ends[1]);
  std::string text;
  for (const std::string_view command : commands) text.append(command).append("\r\n");
  // An empty socket takes so little at once.
  if (send(fd_, text.data(), text.size(), MSG_NOSIGNAL) != static_cast<ssize_t>(text.size())) {
    End(absl::UnavailableError("cannot send an internal request to the node"));
  }
}

OwnQuery::~OwnQuery() {
  if (fd_ >= 0) close(fd_);
}

bool OwnQuery::End(absl::Status status) {
  status_ = std::move(status);
  if (fd_ >= 0) close(std::exchange(fd_, -1));
  return true;
}

bool OwnQuery::Read() {
  char bytes[16 << 10];
  while (fd_ >= 0) {
    const ssize_t n = recv(fd_, bytes, sizeof(bytes), 0);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) return false;
    if (n <= 0)
      return End(absl::UnavailableError("the node closed the connection (shutdown, CLIENT KILL or a buffer limit)"));
    if (redisReaderFeed(reader_.get(), bytes, static_cast<size_t>(n)) != REDIS_OK) {
      return End(absl::InternalError(reader_->errstr));
    }
    while (answers_.size() < expected_) {
      void* answer = nullptr;
      if (redisReaderGetReply(reader_.get(), &answer) != REDIS_OK) return End(absl::InternalError(reader_->errstr));
      if (answer == nullptr) break;
      const std::unique_ptr<void, void (*)(void*)> owned(answer, freeReplyObject);
      const auto* const reply = static_cast<const redisReply*>(answer);
      std::string text = reply->str == nullptr ? "" : std::string(reply->str, reply->len);
      if (reply->type != REDIS_REPLY_STRING) return End(absl::UnavailableError(text));
      answers_.push_back(std::move(text));
    }
    if (answers_.size() == expected_) return End(absl::OkStatus());
  }
  return true;
}

}  // namespace skein::node

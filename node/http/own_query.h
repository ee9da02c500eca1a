// Questions that a thread of this node asks the node itself, as a client would: over a pair of sockets of which a loop
// serves one end. So whatever INFO says is said here too, and no thread looks into another's state.
#ifndef SKEIN_NODE_HTTP_OWN_QUERY_H_
#define SKEIN_NODE_HTTP_OWN_QUERY_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

struct redisReader;

namespace skein::node {

class OwnQuery {
 public:
  // Serves this connection as a client that has proven itself. Owns it from then on.
  using Serve = std::function<void(int fd)>;

  // Each command is one line of blank-separated words that is answered with a text.
  OwnQuery(const Serve& serve, const std::vector<std::string_view>& commands);
  ~OwnQuery();
  OwnQuery(const OwnQuery&) = delete;
  OwnQuery& operator=(const OwnQuery&) = delete;

  // To be polled for reading; -1: nothing will come.
  int fd() const { return fd_; }
  // Takes what has come. True: it is over.
  bool Read();
  // Once it is over: why there are not all answers.
  const absl::Status& status() const { return status_; }
  // Complete only if the status is OK; an error reply becomes the status.
  const std::vector<std::string>& answers() const { return answers_; }

 private:
  bool End(absl::Status status);

  int fd_ = -1;
  size_t expected_;
  std::unique_ptr<redisReader, void (*)(redisReader*)> reader_;
  std::vector<std::string> answers_;
  absl::Status status_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_OWN_QUERY_H_

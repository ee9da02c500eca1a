// Sends commands to this node as a client would, over a socket pair whose other end a loop serves. The metrics thus
// match INFO, and no thread reads another's state.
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
  // Takes ownership of the descriptor, and serves it as an authenticated client.
  using Serve = std::function<void(int fd)>;

  // Each command is an inline command whose reply is a string.
  OwnQuery(const Serve& serve, const std::vector<std::string_view>& commands);
  ~OwnQuery();
  OwnQuery(const OwnQuery&) = delete;
  OwnQuery& operator=(const OwnQuery&) = delete;

  // The descriptor to poll for reading, or -1 once the query has finished.
  int fd() const { return fd_; }
  // Reads the available replies. Returns true when the query has finished.
  bool Read();
  // Valid once the query has finished. An error explains why replies are missing.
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

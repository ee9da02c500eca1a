// A batch of commands that the console's page sends to one member, and the conversation that runs it as the user who is
// logged in. README.md describes the request and the response. Pure.
#ifndef SKEIN_NODE_HTTP_DATA_QUERY_H_
#define SKEIN_NODE_HTTP_DATA_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/http/bounded_replies.h"
#include "proto/bus.pb.h"

namespace skein::node {

// A user whom this node has authenticated. `db` is a database ID.
struct ConsoleUser {
  std::string name, password;
  std::function<bool(uint32_t db, std::span<const std::string_view> argv)> may_run;
  std::function<bool(uint32_t db, std::string_view key)> may_read;
  // Whether the user may see the arguments and clients of all slow commands of the member with this status.
  // Null stands for this node.
  std::function<bool(const proto::NodeStatus* member)> may_see_slow_log = nullptr;
};

class DataQuery {
 public:
  static constexpr size_t kMaxRequestBytes = 256 << 10, kMaxCommands = 1024;

  // `request` holds the commands in RESP, and `offset` selects the part of long strings to return. Returns
  // InvalidArgument unless every command has one of the read-only forms that the page uses.
  static absl::StatusOr<DataQuery> Parse(std::string_view request, uint32_t db, size_t offset, ConsoleUser user);

  // The bytes to send. The caller removes those that it has sent.
  std::string* output() { return &output_; }
  // An error ends the query.
  absl::Status OnInput(std::string_view bytes);
  // The JSON response, which is empty until all replies have arrived.
  const std::string& response() const { return response_; }

 private:
  struct Command {
    std::string name;  // with its subcommand
    bool permitted;    // A command that is not permitted is not sent.
  };

  DataQuery(std::vector<Command> commands, std::string_view encoded, uint32_t db, size_t offset, ConsoleUser user);
  absl::Status Finish();
  void HideUnreadableKeys(const Command& command, BoundedReply* reply) const;

  std::vector<Command> commands_;
  uint32_t db_;
  ConsoleUser user_;
  BoundedReplies replies_;
  std::string output_, after_login_;
  bool logged_in_ = false;
  // The numbers of replies expected after the login: for the query's own setup commands, and in total.
  size_t preamble_ = 0, expected_ = 0;
  std::string response_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_DATA_QUERY_H_

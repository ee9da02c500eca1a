// The client side of RESP, without I/O. Replication, MIGRATE, slot migration and skein-admin add their own transports.
//
// These users cannot use hiredis's reader: it has no limit on line length, holds each value in memory, and buffers
// beyond the end of a reply, where these connections switch to an RDB file or to binary frames.
#ifndef SKEIN_NODE_RESP_CLIENT_H_
#define SKEIN_NODE_RESP_CLIENT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

// To append a command to a buffer, use storage::AppendResp.
std::string EncodeCommand(const std::vector<std::string>& arguments);

struct ReplyLine {
  enum class State : uint8_t { kComplete, kIncomplete, kTooLong };
  enum class Ending : uint8_t { kLfOrCrLf, kCrLf };

  // The line at the start of `input`. `max_size` includes its ending.
  static ReplyLine Find(std::string_view input, size_t max_size, Ending ending = Ending::kLfOrCrLf);

  bool complete() const { return state == State::kComplete; }
  bool too_long() const { return state == State::kTooLong; }

  State state;
  std::string_view text = {};  // points into the input; without the ending
  size_t size = 0;             // bytes to consume
};

// The error for an unknown command repeats its arguments, which may be passwords or user data. This removes them.
std::string WithoutEchoedArguments(std::string_view error);

// Whether the server sends this error in place of its first reply, and then closes the connection.
bool RefusesConnection(std::string_view line);

// Tries credentials in the order in which they were added, until the server accepts one.
class AuthHandshake {
 public:
  // An empty `user` selects the form of AUTH that servers without ACLs know.
  void Add(const std::string& user, const std::string& password);
  // Adds a complete command whose rejection does not count for rejected(). Ignores an empty one.
  void AddOptional(const std::vector<std::string>& arguments);

  // While this is true, send command() and pass the outcome to OnReply.
  bool pending() const { return next_ < attempts_.size(); }
  const std::string& command() const { return attempts_[next_].command; }
  void OnReply(bool accepted);
  // Whether the handshake has ended with the rejection of credentials that are not optional.
  bool rejected() const { return rejected_ && !pending(); }
  // Whether the server has accepted a command of AddOptional.
  bool accepted_optional() const { return accepted_optional_; }

 private:
  struct Attempt {
    std::string command;  // encoded
    bool optional;
  };

  std::vector<Attempt> attempts_;
  size_t next_ = 0;
  bool rejected_ = false, accepted_optional_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RESP_CLIENT_H_

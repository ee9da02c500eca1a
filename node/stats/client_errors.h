// Decides which error replies are failures of the service, and which are the client's own mistakes.
#ifndef SKEIN_NODE_STATS_CLIENT_ERRORS_H_
#define SKEIN_NODE_STATS_CLIENT_ERRORS_H_

#include <cstdint>
#include <string_view>

namespace skein::node {

enum class ErrorOrigin : uint8_t {
  kRefusal,  // the node did not run the command, or could not confirm it
  kCommand,  // the command ran
  kScript,   // a script ran, and may have made up the error
};

enum class ErrorKind : uint8_t {
  kRedirection,
  kMistake,
  kDenial,   // a mistake, unless the command never succeeds any more (DenialStreak)
  kPassing,  // a failure that is normal for a moment, as during a failover
  kFailure,
};

struct ClientError {
  ErrorKind kind;
  std::string_view code;
  std::string_view example;  // only the code if the message may contain a key or a script's text
};

// `message` is an error without its leading '-', and may be followed by more replies. The result refers to it.
// A refusal with an unknown code is a failure, so that new causes are covered without being listed.
ClientError ClassifyError(std::string_view message, ErrorOrigin origin);

// Notices that every call of one command is denied, as after a wrong change of a password or an ACL rule.
class DenialStreak {
 public:
  // Counts a denial, and returns whether it is a failure. `successes` is the command's total so far.
  bool Add(uint64_t successes, int64_t now_ms);

 private:
  uint64_t successes_ = 0, count_ = 0;
  int64_t began_ms_ = 0, last_ms_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_CLIENT_ERRORS_H_

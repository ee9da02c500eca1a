// How long a candidate waits for votes. A short period lets it soon repeat an election whose votes were split. Voters
// with slow disks would miss every such period, so a vote that arrives too late extends those of later attempts.
#ifndef SKEIN_BUS_ELECTIONS_VOTING_PERIOD_H_
#define SKEIN_BUS_ELECTIONS_VOTING_PERIOD_H_

#include <algorithm>
#include <cstdint>
#include <utility>

namespace skein::bus {

class VotingPeriod {
 public:
  // The winner's first lease counts from its request, so it could not use votes after more than a node timeout.
  int64_t Duration(int64_t node_timeout_ms) const {
    return std::max<int64_t>(extended_ ? node_timeout_ms : std::min<int64_t>(node_timeout_ms / 2, 5000), 500);
  }
  void OnRequest(uint64_t epoch, int64_t until_ms) { previous_ = std::exchange(latest_, {epoch, until_ms}); }
  void OnVote(uint64_t epoch, int64_t now_ms) {
    const Request& request = epoch == latest_.epoch ? latest_ : previous_;
    extended_ |= epoch == request.epoch && now_ms >= request.until_ms;
  }

 private:
  struct Request {
    uint64_t epoch = 0;
    int64_t until_ms = INT64_MAX;
  };

  Request latest_, previous_;
  bool extended_ = false;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_ELECTIONS_VOTING_PERIOD_H_

// A replica that only has a bad link must not depose a primary that the voters can reach. A voter therefore holds back
// a request that rests on a suspicion while it probes the primary itself.
#ifndef SKEIN_BUS_QUORUM_ACCUSATIONS_H_
#define SKEIN_BUS_QUORUM_ACCUSATIONS_H_

#include <cstdint>
#include <vector>

#include "bus/quorum/acceptor.h"
#include "bus/quorum/cluster_view.h"
#include "bus/quorum/paxos.h"

namespace skein::bus::quorum {

class Accusations {
 public:
  // `cluster` must outlive this.
  explicit Accusations(const ClusterView* cluster) : cluster_(cluster) {}

  struct Request {
    NodeId from;
    Message message;
    int64_t since_ms;
  };
  // Returns false if the request can be answered now.
  bool Hold(const NodeId& from, const Message& request, const Acceptor& groups);
  // Removes the requests that the probes have refuted, and returns those that can now be answered, highest ballot
  // first.
  std::vector<Request> TakeUpheld(const Acceptor& groups);
  // The primaries of these must be probed.
  const std::vector<Request>& held() const { return held_; }

 private:
  bool Upheld(const Message& request, const Acceptor& groups) const;
  bool Refuted(const Request& request) const;

  const ClusterView* cluster_;
  std::vector<Request> held_;  // at most one of each proposer
};

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_ACCUSATIONS_H_

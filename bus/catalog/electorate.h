// Determines which members must agree to a round, and which should vote in the next state. The methods are pure
// functions of the peers and the acceptor.
#ifndef SKEIN_BUS_CATALOG_ELECTORATE_H_
#define SKEIN_BUS_CATALOG_ELECTORATE_H_

#include <cstdint>
#include <string>

#include "bus/catalog/acceptor.h"
#include "bus/catalog/peers.h"
#include "bus/catalog/state.h"

namespace skein::bus::catalog {

class Electorate {
 public:
  // The pointers must outlive this object.
  Electorate(const Acceptor* acceptor, const Peers* peers) : acceptor_(acceptor), peers_(peers) {}

  // There is no state yet, or so many voters are no longer members that no majority can exist.
  bool NeedsEveryMember() const;
  bool IsQuorum(const Voters& agreed, bool every_member) const;
  // Why no round can succeed now. Empty if one may.
  std::string Obstacle() const;

  struct Next {
    Voters voters, former_voters;
    bool operator==(const Next&) const = default;
  };
  // `chosen`: a quorum is known to have accepted the present state.
  Next NextVoters(bool every_member, bool chosen) const;
  // Whether it is this node's task to create the first state, or to change the voters.
  bool HasMaintenance() const;

 private:
  enum class Need : uint8_t { kMember, kReachable };
  bool HasMajority(const Voters& voters, Need need) const;
  // Describes a voter that cannot vote because its token has changed. Returns an empty string if there is none.
  std::string DescribeAbstention() const;
  Voters Desired() const;

  const Acceptor* const acceptor_;
  const Peers* const peers_;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_ELECTORATE_H_

// The messages of single-decree Paxos (Lamport, "Paxos Made Simple", 2001). Each configuration starts one instance,
// whose acceptors are its voters and whose value is its successor.
#ifndef SKEIN_BUS_QUORUM_PAXOS_H_
#define SKEIN_BUS_QUORUM_PAXOS_H_

#include <compare>
#include <cstdint>
#include <optional>

#include "bus/state/configuration.h"
#include "proto/bus.pb.h"

namespace skein::bus::quorum {

struct Ballot {
  uint64_t round = 0;     // 0: none
  uint64_t proposer = 0;  // random for each Proposer, so that no ballot is used twice, even after a restart
  auto operator<=>(const Ballot&) const = default;

  // Within a round, a lower rank wins.
  static Ballot First(uint8_t rank, uint64_t random) { return {1, uint64_t{0xffu - rank} << 56 | random >> 8}; }
  uint8_t rank() const { return static_cast<uint8_t>(0xffu - (proposer >> 56)); }
};

// See proto::Paxos.
struct Message {
  proto::Paxos::Step step = proto::Paxos::UNKNOWN;
  ConfigurationPtr configuration;  // never null
  Ballot ballot = {};
  Ballot accepted = {};
  ConfigurationPtr value = nullptr;
  bool suspects_primary = false;
  uint64_t committed = 0;
  bool suspects_port = false;
  int64_t write_ms = 0;
  bool recent_winner = false;
};

void Encode(const Message& message, proto::Paxos* out);
// Nothing if it is malformed, or if its value is not a successor of its configuration.
std::optional<Message> Decode(const proto::Paxos& in);

}  // namespace skein::bus::quorum

#endif  // SKEIN_BUS_QUORUM_PAXOS_H_

// Decides when to resolve and contact cluster-seeds, which find members when no known address works. seeds.cc describes
// which nodes are then admitted.
#ifndef SKEIN_BUS_GOSSIP_SEED_SEARCH_H_
#define SKEIN_BUS_GOSSIP_SEED_SEARCH_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "bus/state/clock.h"
#include "bus/state/gone.h"
#include "bus/state/ids.h"
#include "bus/state/limits.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"

namespace skein::bus {

class SeedSearch {
 public:
  // Called for each address at which a member may be.
  using Greet = absl::FunctionRef<void(const std::string& ip, uint16_t bus_port)>;

  // The pointers must outlive this object. The seeds are those of `options`.
  SeedSearch(const NodeTable* table, const EngineOptions* options, Random* random, Clock clock, Outbox* out)
      : table_(table), options_(options), random_(random), clock_(clock), out_(out) {}

  // The seeds have changed.
  void Restart();
  // Continues the current round: contacts addresses and resolves names, a few at a time.
  void Continue(Greet greet);
  // Call Look when Due. It starts a round if this node knows or reaches no member, or knows no slot owner (`no_slots`).
  // Rounds are less frequent if only some members are unreachable.
  bool Due() const { return clock_.now() >= next_ms_; }
  void Look(bool no_slots);
  // Delivers the result of a DNS lookup. Returns false if it is no longer awaited.
  bool Resolved(uint64_t id, const std::vector<std::string>& ips, Greet greet);
  // The address leads to this node, and is skipped for a while.
  void ReachedSelf(const std::string& ip, uint16_t bus_port);

  // The seeds that lead to no member, while this node has been looking for its cluster for a while; or "".
  std::string Failing(bool no_slots) const;
  // Whether the address belongs neither to this node nor to a connected member.
  bool Unknown(const std::string& ip, uint16_t bus_port) const;
  // Whether a host is an IP address, which needs no lookup.
  static bool IsNumeric(const std::string& host);

  size_t lookups() const { return lookups_.size(); }
  size_t own_addresses() const { return own_addresses_.size(); }

 private:
  struct Lookup {
    Seed seed;
    int64_t until_ms;
  };

  size_t CountLinked() const;

  const NodeTable* table_;
  const EngineOptions* options_;
  Random* random_;
  const Clock clock_;
  Outbox* out_;
  int64_t next_ms_ = 0;
  uint32_t rounds_ = 0;    // consecutive rounds in which seeds were needed
  std::deque<Seed> left_;  // of this round
  std::map<uint64_t, Lookup> lookups_;
  // By name, the addresses of its last lookup (at most kMaxSeedAddresses).
  std::map<std::string, std::vector<std::string>> addresses_;
  std::string logged_;  // what Failing returned in the last round
  uint64_t next_lookup_ = 1;
  GoneMemory<std::string> own_addresses_{kMaxSeedAddresses};
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_SEED_SEARCH_H_

// Knows every decided configuration and everything that clients have seen, and checks invariants A to D of
// bus/quorum/README.md. Each part of the slots holds one key.
#ifndef SKEIN_TESTS_SIM_QUORUM_ORACLE_H_
#define SKEIN_TESTS_SIM_QUORUM_ORACLE_H_

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "bus/state/configuration.h"
#include "tests/sim/keys.h"
#include "tests/sim/world.h"

namespace skein::sim {

// Every write appends to the value that it finds, so values form a tree. 0 is its root: the key does not exist.
using Value = uint32_t;

// Begins every failure that QuorumOracle reports.
inline constexpr char kUnsafe[] = "unsafe: ";

class QuorumOracle {
 public:
  // `world` must outlive this. `compares`: false if a plant forges configurations, which would break A trivially.
  QuorumOracle(World* world, uint32_t min_replicas, bool compares)
      : world_(*world), min_replicas_(min_replicas), compares_(compares) {}

  // A node has saved or sent it as decided.
  void OnConfiguration(const proto::GroupConfiguration& encoded);

  Value Append(Value to);
  bool Includes(Value value, Value earlier) const;
  // A client has been told that the write of `value` was not executed.
  void Deny(Value value) { values_[value].denied = true; }
  // What was known when a command began.
  struct Start {
    int part;
    uint64_t term;  // of its node; 0: the group is not governed
    Value seen;
    uint32_t era;
    bool replaced;  // a later primary had served
  };
  Start Begin(int part, uint64_t term) const;
  // A client has had `value` acknowledged by node `n`, or has read it there.
  void Complete(int n, const Start& start, Value value);

  // The configuration whose members must have the part; null if nothing is promised.
  const bus::quorum::Configuration* Keeper(int part) const;
  // Node `n` is such a member, and has `value` on disk.
  void CheckMember(int n, int part, Value value);

  // From a TAKEOVER until the cluster has settled, nothing is promised.
  void Excuse(bool excused);

 private:
  struct Write {
    Value before = 0;
    uint32_t depth = 0;
    bool denied = false;
  };
  struct Group {
    bus::quorum::ConfigurationPtr newest;
    Parts serves, given;
    bus::quorum::Version ended;    // its newest last configuration
    bus::quorum::Version serving;  // the first configuration of the newest term that has completed a command
  };
  struct Term {
    bus::NodeId group;
    bus::quorum::Version first;
  };

  void Unsafe(const std::string& what) { world_.Broken(kUnsafe + what); }
  void TakeNewest(const bus::quorum::ConfigurationPtr& configuration);
  void Lapse(Parts parts);

  World& world_;
  const uint32_t min_replicas_;
  const bool compares_;
  std::map<std::pair<std::string, bus::quorum::Version>, std::string> decided_;
  std::map<bus::NodeId, Group> groups_;
  std::map<uint64_t, Term> terms_;
  std::vector<Write> values_{1};
  std::array<Value, kParts> seen_{};     // the newest that a client has seen under the promise
  std::array<uint32_t, kParts> eras_{};  // how often the promise has lapsed
  bool excused_ = false;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_QUORUM_ORACLE_H_

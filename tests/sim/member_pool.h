// Each saved state lists all members, which would take gigabytes in a large world. This stores equal entries once.
#ifndef SKEIN_TESTS_SIM_MEMBER_POOL_H_
#define SKEIN_TESTS_SIM_MEMBER_POOL_H_

#include <cstdint>
#include <deque>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "bus/api/engine.h"
#include "proto/node_state.pb.h"

namespace skein::sim {

class MemberPool {
 public:
  // Replaces the members with a single entry that lists their numbers. Does nothing if that has been done.
  void Pack(proto::NodeState* state);
  // Reverses Pack. Other states, and null, are returned as they are.
  bus::StatePtr Unpack(bus::StatePtr state) const;

 private:
  using Key = std::pair<std::string_view, std::string_view>;  // the record and the address
  struct KeyHash {
    // A record begins with its ID and version.
    size_t operator()(const Key& key) const { return absl::Hash<std::string_view>()(key.first.substr(0, 32)); }
  };

  std::deque<proto::KnownNode> members_;
  absl::flat_hash_map<Key, uint32_t, KeyHash> numbers_;  // the keys point to members_
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_MEMBER_POOL_H_

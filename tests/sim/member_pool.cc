#include "tests/sim/member_pool.h"

#include <cstring>
#include <memory>
#include <string>

namespace skein::sim {
namespace {

constexpr char kPackedMark[] = "packed";

bool IsPacked(const proto::NodeState& state) { return state.nodes_size() == 1 && state.nodes(0).ip() == kPackedMark; }

}  // namespace

void MemberPool::Pack(proto::NodeState* state) {
  if (IsPacked(*state)) return;
  google::protobuf::RepeatedPtrField<proto::KnownNode> members;
  members.Swap(state->mutable_nodes());
  proto::KnownNode* const packed = state->add_nodes();
  packed->set_ip(kPackedMark);
  for (const proto::KnownNode& member : members) {
    auto found = numbers_.find({member.record(), member.ip()});
    if (found == numbers_.end()) {
      const proto::KnownNode& kept = members_.emplace_back(member);
      found = numbers_.try_emplace({kept.record(), kept.ip()}, members_.size() - 1).first;
    }
    packed->mutable_record()->append(reinterpret_cast<const char*>(&found->second), sizeof(uint32_t));
  }
}

bus::StatePtr MemberPool::Unpack(bus::StatePtr state) const {
  if (state == nullptr || !IsPacked(*state)) return state;
  auto whole = std::make_shared<proto::NodeState>(*state);
  whole->clear_nodes();
  const std::string& packed = state->nodes(0).record();
  for (size_t at = 0; at < packed.size(); at += sizeof(uint32_t)) {
    uint32_t number = 0;
    std::memcpy(&number, packed.data() + at, sizeof number);
    *whole->add_nodes() = members_[number];
  }
  return whole;
}

}  // namespace skein::sim

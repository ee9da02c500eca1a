#include "bus/link/admission.h"

#include <algorithm>
#include <memory>

namespace skein::bus {

AdministratorPasswordsPtr Admission::passwords() const {
  static const auto* const open =
      new AdministratorPasswordsPtr(new AdministratorPasswords{.open = true, .hashes = nullptr});
  return source_ ? source_() : *open;
}

bool Admission::Admits(const PeerCredentials& peer) {
  const AdministratorPasswordsPtr now = passwords();
  // Anybody can claim the ID of a member that cannot prove it, so refusing other peers would protect nothing.
  if (now->open || has_keyless_member_) return true;
  for (size_t i = 0; peer.password.has_value() && i < now->accepted; ++i) {
    if (now->hashes->identity(i) == *peer.password) return true;
  }
  if (peer.member_key.empty() && !peer.invited) return false;
  const auto has_answered = [&](const Invitation& invitation) { return invitation.member_key == peer.member_key; };
  return IsMember(peer.member_key) || std::ranges::any_of(invitations_, has_answered);
}

bool Admission::IsMember(std::string_view member_key) {
  if (topology_ == nullptr || member_key.empty()) return false;
  if (!member_keys_.has_value()) {
    member_keys_.emplace();
    for (const TopologyNode& node : topology_->nodes) member_keys_->insert(node.identity->member_key);
  }
  return member_keys_->contains(member_key);
}

void Admission::SetTopology(TopologyPtr topology) {
  const bool has_keyless_member = std::ranges::any_of(topology->nodes, [&](const TopologyNode& node) {
    return &node != &topology->me() && !node.handshake &&
           (!node.capabilities.Has(Capability::kAdmission) || node.identity->member_key.empty());
  });
  narrowed_ |= has_keyless_member_ && !has_keyless_member;
  narrowed_ |= topology_ != nullptr && topology->nodes.size() < topology_->nodes.size();
  has_keyless_member_ = has_keyless_member;
  member_keys_.reset();
  topology_ = std::move(topology);
}

void Admission::Invite(SocketAddress address, int64_t now_ms) {
  if (invitations_.size() == kMaxInvitations) invitations_.pop_front();
  invitations_.push_back({std::move(address), now_ms + kInvitationMs, std::nullopt});
}

bool Admission::OnAnswer(const SocketAddress& address, const std::string& member_key) {
  bool invited = false;
  for (Invitation& invitation : invitations_) {
    if (invitation.address.port != address.port || invitation.address.ip != address.ip) continue;
    if (!invitation.member_key.has_value()) invitation.member_key = member_key;
    invited |= invitation.member_key == member_key;
  }
  return invited;
}

bool Admission::Tick(int64_t now_ms) {
  for (; !invitations_.empty() && invitations_.front().until_ms <= now_ms; invitations_.pop_front()) narrowed_ = true;
  const AdministratorPasswordsPtr now = passwords();
  narrowed_ |= std::exchange(last_passwords_, now) != now;
  return std::exchange(narrowed_, false);
}

}  // namespace skein::bus

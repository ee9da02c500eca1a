// Decides which peers may have a link when there is no cluster-secret. PROTOCOL.md states the rules, under "Admission".
// It belongs to the bus thread.
#ifndef SKEIN_BUS_LINK_ADMISSION_H_
#define SKEIN_BUS_LINK_ADMISSION_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "bus/api/topology.h"
#include "bus/link/socket.h"
#include "bus/trust/administrator_passwords.h"

namespace skein::bus {

// What the other side of a link has proven.
struct PeerCredentials {
  std::string member_key;             // empty: it has none, as in release 0.5.0
  std::optional<SecretKey> password;  // Secrets::identity of an administrator's password
  bool invited = false;               // it has answered at the address of an invitation
};

class Admission {
 public:
  static constexpr int64_t kInvitationMs = 60'000;
  static constexpr size_t kMaxInvitations = 4096;  // the oldest are dropped

  // Returns the current passwords, and the same pointer while they have not changed.
  using PasswordSource = std::function<AdministratorPasswordsPtr()>;

  // Without a source, every peer is admitted.
  explicit Admission(PasswordSource source) : source_(std::move(source)) {}

  // Never null.
  AdministratorPasswordsPtr passwords() const;
  bool Admits(const PeerCredentials& peer);

  void SetTopology(TopologyPtr topology);
  // An administrator has sent CLUSTER MEET for this bus address.
  void Invite(SocketAddress address, int64_t now_ms);
  // Call this when a peer with this key, which may be empty, answers at a dialled address. Returns whether it is
  // invited. An invitation belongs to the first key that answers.
  bool OnAnswer(const SocketAddress& address, const std::string& member_key);

  // Ends old invitations. Returns whether a peer that was admitted before the previous call may now be refused.
  bool Tick(int64_t now_ms);

 private:
  struct Invitation {
    SocketAddress address;
    int64_t until_ms = 0;
    std::optional<std::string> member_key;
  };

  bool IsMember(std::string_view member_key);

  const PasswordSource source_;
  AdministratorPasswordsPtr last_passwords_;  // as of the last tick
  TopologyPtr topology_;
  // These point into `topology_`, and are collected when a handshake needs them.
  std::optional<absl::flat_hash_set<std::string_view>> member_keys_;
  bool has_keyless_member_ = false;
  bool narrowed_ = false;  // since the last tick
  std::deque<Invitation> invitations_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_ADMISSION_H_

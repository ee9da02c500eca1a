// What a member of the cluster can do, as its release determines it.
//
// Code asks for the capability that it needs and never compares releases, so a later release is not mistaken for an
// earlier one.
#ifndef SKEIN_BUS_API_CAPABILITIES_H_
#define SKEIN_BUS_API_CAPABILITIES_H_

#include <cstdint>
#include <string_view>

namespace skein::bus {

// The value of NodeRecord::software in this release. Releases up to 0.2.0 send "skein", and later ones add their minor
// version. A new field could not serve this purpose, because a node keeps the unknown fields of its own record after a
// rollback.
inline constexpr char kSoftware[] = "skein 6";

// Each value is the number in NodeRecord::software of the first release with that capability. Later releases keep it.
enum class Capability : uint32_t {
  kCopyChecks = 3,     // The node follows rules 13 and 14 of bus/quorum/README.md, and can be a witness.
  kAccessReports = 3,  // Its status has digests of its users and passwords.
  kRecordLevel4 = 3,   // It reads log records up to level 4 (storage/FORMAT.md).

  kHosts = 4,           // It considers hosts as well as zones when it places copies and primaries.
  kSlotsInTransit = 4,  // Its record says when it last gave up slots without knowing their next owner.
  kPubSubStreams = 4,   // It announces its subscriptions and acknowledges messages.
  kTimeline = 4,        // It exchanges timeline entries.
  kProxyLinks = 4,      // It runs the commands that another node's proxy-port forwards.
  kSharedState = 4,     // It answers the messages of cluster-shared-state.
  kRecordLevel5 = 4,    // It reads log records up to level 5.

  kMemberKeys = 5,      // With tls-cluster, it proves its membership on client ports without a cluster-secret.
  kFitness = 5,         // It reports its handicaps, tries the client ports of others, and notices stalled flows.
  kSlotsAssigned = 5,   // It claims an imported slot when the source reports that it has assigned the slot to it.
  kMemoryCopies = 5,    // It counts what a copy in memory has applied, and knows that a shard can start again.
  kWholeDatabases = 5,  // It takes part in changes of a DatabasePlacement, and reads log records up to level 6.
  kStandbyRole = 5,     // It refuses writes while the shared state says that its cluster is a standby.
  kProxySessions = 5,   // Its client IDs are unique in the cluster, and its proxy links carry invalidations.
  kCatalogTurns = 5,    // It grants turns to change the shared state, and reads updates without full voter lists.
  kInterestWatch = 5,   // It announces subscriptions to publishers without a lease, and accepts deferred messages.

  kAdmission = 6,  // It proves its member key on the bus.
};

class Capabilities {
 public:
  // The capabilities of a node whose record has this NodeRecord::software.
  static constexpr Capabilities Of(std::string_view software) {
    constexpr std::string_view kPrefix = "skein ";
    constexpr size_t kMaxDigits = 9;
    uint32_t release = 0;
    if (!software.starts_with(kPrefix)) return Capabilities(release);
    for (const char digit : software.substr(kPrefix.size(), kMaxDigits)) {
      if (digit < '0' || digit > '9') break;
      release = release * 10 + static_cast<uint32_t>(digit - '0');
    }
    return Capabilities(release);
  }
  static constexpr Capabilities OfThisRelease() { return Of(kSoftware); }

  constexpr bool Has(Capability capability) const { return release_ >= static_cast<uint32_t>(capability); }
  // The capabilities that this node and `other` have in common.
  constexpr Capabilities SharedWith(Capabilities other) const { return release_ < other.release_ ? *this : other; }
  bool operator==(const Capabilities&) const = default;

 private:
  explicit constexpr Capabilities(uint32_t release) : release_(release) {}

  uint32_t release_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_API_CAPABILITIES_H_

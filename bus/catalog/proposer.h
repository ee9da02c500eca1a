// Carries out this node's requests, with at most one successful round of CASPaxos for each.
#ifndef SKEIN_BUS_CATALOG_PROPOSER_H_
#define SKEIN_BUS_CATALOG_PROPOSER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "bus/catalog/acceptor.h"
#include "bus/catalog/electorate.h"
#include "bus/catalog/host.h"
#include "bus/catalog/peers.h"
#include "bus/catalog/turns.h"
#include "bus/state/ids.h"

namespace skein::bus::catalog {

inline constexpr size_t kMaxRequests = 16384;
// For how long a request waits while the catalog makes no progress.
inline constexpr int64_t kRequestTimeoutMs = 5000;
inline constexpr int64_t kLongestRequestMs = 60'000;
// How long a reply waits for reachable members beyond the quorum.
inline constexpr int64_t kSpreadMs = 2000;

struct Request {
  uint64_t fingerprint = 0;  // equal for identical requests
  // May run several times, but takes effect at most once. `repeated`: the entries contain an identical recent request.
  std::function<absl::StatusOr<Changes>(const Entries& entries, bool repeated)> change;
  // Called once with the result. OK means that a quorum has saved the change, and that every reachable member has
  // applied it or is taking too long. Unavailable means that nothing has changed, and DeadlineExceeded that the change
  // may still take effect. Any other status is the error that `change` returned.
  std::function<void(const absl::Status&)> done;
};

class Proposer {
 public:
  // The pointers must outlive this object.
  Proposer(Acceptor* acceptor, Peers* peers, const Electorate* electorate, Turns* turns, Host* host, Random* random)
      : acceptor_(acceptor), peers_(peers), electorate_(electorate), turns_(turns), host_(host), random_(random) {}

  void Submit(Request request);
  void OnStatus(const std::string& from, const Peer& peer);
  // When another node's round has shown a version to be current, answers the requests that would fail or change nothing
  // in that version.
  void FinishUnchanging();
  // Call after every batch of events. `tick`: also look for maintenance.
  void Advance(bool tick);
  void FailAll(const std::string& why);
  bool idle() const { return phase_ == Phase::kIdle && requests_.empty(); }

 private:
  enum class Phase : uint8_t { kIdle, kPrepare, kAccept, kSpread };
  struct Pending {
    Request request;
    uint64_t id = 0;
    int64_t submitted_ms = 0;
    std::optional<uint64_t> proposed_after = {};  // the lowest serial of a state to which it has been added
    uint64_t number = 0;                          // in the order of submission
  };
  struct Promise {
    uint64_t token = 0;
    Ballot version;
  };

  // Estimates by how much slow disks or links lengthen a round.
  int64_t RoundMs() const;
  void WatchAcceptor();
  void Expire();
  bool FindsMaintenance();
  void Begin(bool tick);
  bool AwaitTurn();
  void SendPrepare(const Voters& promised);
  void Prepare();
  void Propose(bool every_member);
  void SendUpdate(proto::CatalogUpdate update, std::optional<proto::CatalogCompactUpdate> compact);
  absl::StatusOr<Changes> Evaluate(const Request& request) const;
  void AddRequest(proto::CatalogUpdate* update);
  void AwaitVotes();
  void Spread();
  void BackOff();
  void Finish(const absl::Status& status);
  void Fail(const std::string& why);

  Acceptor* const acceptor_;
  Peers* const peers_;
  const Electorate* const electorate_;
  Turns* const turns_;
  Host* const host_;
  Random* const random_;

  std::deque<Pending> requests_;
  uint64_t submitted_ = 0;
  uint64_t ticket_covers_ = 0;  // the number of the last request that is older than the ticket
  int64_t patience_ms_ = 0;     // how long to wait for a turn while the catalog makes no progress
  uint32_t failures_ = 0;       // in a row
  int64_t lost_round_ms_ = 0;   // the duration of the longest round that the current request has lost
  int64_t not_before_ms_ = 0, progress_ms_ = 0;
  Ballot seen_promise_, seen_version_;
  std::pair<uint64_t, Ballot> without_maintenance_;
  Ballot chosen_;  // the last own ballot that a quorum has accepted

  // The round in progress.
  Phase phase_ = Phase::kIdle;
  Ballot ballot_;
  uint64_t turn_ = 0;  // the turn during which the round began, or 0
  bool for_request_ = false, every_member_ = false;
  int64_t began_ms_ = 0, next_ms_ = 0;
  std::map<std::string, Promise> promises_;
  Voters votes_;
  absl::Status result_;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_PROPOSER_H_

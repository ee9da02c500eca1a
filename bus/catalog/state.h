// One version of the catalog, and what a node keeps on disk.
#ifndef SKEIN_BUS_CATALOG_STATE_H_
#define SKEIN_BUS_CATALOG_STATE_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "proto/catalog.pb.h"

namespace skein::bus::catalog {

inline constexpr size_t kMaxStateBytes = size_t{128} << 20;  // of keys and values
inline constexpr size_t kMaxReceipts = 256;

// Values never change, so copies share them, also with other threads.
using Entries = std::map<std::string, std::shared_ptr<const std::string>, std::less<>>;
// A null value deletes its entry.
using Changes = Entries;
// Tokens by node ID. A node whose catalog file was lost or restored has a new token, and is another voter.
using Voters = std::map<std::string, uint64_t>;

struct Ballot {
  uint64_t round = 0, proposer = 0;

  static Ballot Of(const proto::CatalogBallot& from) { return {from.round(), from.proposer()}; }
  void Write(proto::CatalogBallot* to) const {
    to->set_round(round);
    to->set_proposer(proposer);
  }
  bool empty() const { return round == 0; }
  // Whether it is well formed, and low enough that later rounds cannot overflow.
  bool plausible() const { return round < uint64_t{1} << 62 && (round != 0 || proposer == 0); }
  auto operator<=>(const Ballot&) const = default;
};

// Shows that a state contains a request.
struct Receipt {
  uint64_t request = 0;      // unique
  uint64_t fingerprint = 0;  // equal for identical requests
};

struct State {
  // Whether Apply may be called. A difference must be based on this version.
  absl::Status Check(const proto::CatalogUpdate& update) const;
  // Returns the entries that differ from before.
  Changes Apply(const proto::CatalogUpdate& update);
  void WriteWhole(proto::CatalogUpdate* update) const;
  // Leaves out the voters that this state already has. `update` must be based on this version, and its former voters,
  // if any, must be the voters or the former voters of this state.
  proto::CatalogCompactUpdate Compact(const proto::CatalogUpdate& update) const;
  // Reverses Compact. Returns nothing if the update is based on another version. The result has yet to be checked.
  std::optional<proto::CatalogUpdate> Expand(const proto::CatalogCompactUpdate& compact) const;
  bool empty() const { return version.empty(); }

  Ballot version;
  uint64_t serial = 0;  // counts the requests
  Voters voters;
  Voters former_voters;          // while the voters change, a majority of these is needed too
  std::deque<Receipt> receipts;  // of the latest requests, oldest first
  Entries entries;
  size_t bytes = 0;
};

void WriteVoters(const Voters& voters, const Voters& former_voters, proto::CatalogUpdate* update);
void WriteChanges(const Changes& changes, proto::CatalogUpdate* update);

struct Saved {
  // The first record of a file.
  proto::CatalogRecord Whole() const;
  // Takes the next record of a file. After an error nothing has changed.
  absl::Status Replay(const proto::CatalogRecord& record);

  std::string cluster;
  uint64_t token = 0;
  uint64_t restore_token = 0;  // Topology::restore_token when `token` was chosen
  Ballot promised;             // at least state.version
  State state;
};

// Returns those of `changes` that would make a difference to `entries`.
Changes WithoutUnchanged(const Changes& changes, const Entries& entries);

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_STATE_H_

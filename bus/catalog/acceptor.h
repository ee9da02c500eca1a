// This node's promise and its newest state.
#ifndef SKEIN_BUS_CATALOG_ACCEPTOR_H_
#define SKEIN_BUS_CATALOG_ACCEPTOR_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "absl/status/status.h"
#include "bus/catalog/host.h"
#include "bus/catalog/state.h"

namespace skein::bus::catalog {

// An update larger than this is not sent. Other members then fetch the whole state in chunks of this size.
inline constexpr size_t kMaxPartBytes = size_t{256} << 10;

class Acceptor {
 public:
  // `host` must outlive this object. The constructor saves the state immediately.
  Acceptor(Saved saved, Host* host);

  // Does nothing unless the ballot is higher.
  void Promise(Ballot ballot);
  // Adopts any newer state. One below the promised ballot is adopted without counting as a vote. The state takes effect
  // even if it cannot be saved, so that a full disk does not keep a revoked password valid.
  // `fetched`: this node had missed the update, and has asked for it.
  absl::Status Accept(const proto::CatalogUpdate& update, bool fetched = false);
  // Call when another node has acknowledged `version` to a client without waiting for this node. This node must have
  // received that version by now.
  void OnMissed(Ballot version);
  void RetrySave();

  // A recent difference that is based on this version, or null.
  const proto::CatalogUpdate* UpdateAfter(Ballot version) const;
  const Saved& saved() const { return saved_; }
  const State& state() const { return saved_.state; }
  Ballot promised() const { return saved_.promised; }
  Ballot reviewed() const { return reviewed_; }  // the argument of the last OnMissed
  // Promises and votes count only while this is OK.
  const absl::Status& durable() const { return durable_; }
  // How long the last promise or vote took to save.
  int64_t save_ms() const { return save_ms_; }

 private:
  void Save(const proto::CatalogRecord& record);

  Saved saved_;
  Host* const host_;
  absl::Status durable_;
  int64_t save_ms_ = 0;
  Ballot reviewed_;
  std::deque<proto::CatalogUpdate> history_;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_ACCEPTOR_H_

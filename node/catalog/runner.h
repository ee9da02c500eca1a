// Connects the catalog protocol to the node's configuration, topology, bus and disk. Catalog thread only.
#ifndef SKEIN_NODE_CATALOG_RUNNER_H_
#define SKEIN_NODE_CATALOG_RUNNER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "bus/catalog/protocol.h"
#include "bus/catalog/revocation_guard.h"
#include "node/catalog/applier.h"
#include "node/catalog/catalog_file.h"
#include "node/catalog/catalog_service.h"
#include "node/catalog/implied_sharing.h"

namespace skein::node {

class CatalogRunner final : private bus::catalog::Host {
 public:
  // `parts`, `applier` and `baseline` must outlive this.
  CatalogRunner(const CatalogParts* parts, CatalogApplier* applier, ConfigBaseline* baseline,
                std::function<void(const CatalogReport&)> publish);

  // See CatalogService.
  absl::Status Open(uint64_t noted_round);
  void RestoreSettings();

  // Starts or ends the protocol if the directive or the cluster has changed. Call it before the methods below.
  void Follow();
  void Receive(const std::string& from, const std::string& message);
  void Submit(CatalogRequest request);
  // Returns the milliseconds until the next call is due.
  int64_t Tick();
  void Stop(const std::string& why);

 private:
  // ---- bus::catalog::Host
  int64_t NowMs() override;
  void Send(const std::string& node_id, std::string message) override;
  absl::Status Save(const bus::catalog::Saved& saved, const proto::CatalogRecord* added) override;
  void Apply(const bus::catalog::State& state, const bus::catalog::Changes& changes, bool first) override;
  void OnLate(const std::vector<std::string>& keys) override;
  void OnAbsent() override { parts_.withheld->Set(guard_->Withheld()); }
  bus::catalog::Contents OwnContents() override;
  bus::catalog::Entries OwnEntries() override;

  void Begin(const bus::Topology& topology);
  void End(const std::string& why);
  void Discard(const std::string& why);
  void ReviewImpliedSharing();
  void OfferIndexes();
  // The saved entries, with the changes of this node's configuration.
  CatalogEntries EntriesAtStart() const;
  void ProposeOwnChanges();
  void FinishOwnChanges();
  // Records in nodes.conf what the catalog's file must contain at the next start.
  void NoteRound(uint64_t round);
  std::vector<uint64_t> WaitingClients() const { return {waiting_clients_.begin(), waiting_clients_.end()}; }
  void Describe(const bus::catalog::State& state);
  void Report();

  const CatalogParts& parts_;
  CatalogApplier* const applier_;
  ConfigBaseline* const baseline_;
  const std::function<void(const CatalogReport&)> publish_;
  CatalogFile file_;
  bus::catalog::Saved loaded_;  // until the protocol takes it
  std::optional<bus::catalog::Protocol> protocol_;
  std::optional<bus::catalog::RevocationGuard> guard_;  // it exists together with the protocol
  bool enabled_ = false;
  ImpliedSharing implied_;
  bus::TopologyPtr topology_;
  std::deque<std::pair<int64_t, CatalogRequest>> early_;  // requests that wait for the cluster ID, with deadlines
  std::multiset<uint64_t> waiting_clients_;
  CatalogReport report_;
  uint64_t noted_round_ = 0;
  // True if this node has heard from enough members, or has served with sharing off, since it started or joined its
  // cluster.
  bool informed_ = false;
  int64_t waiting_since_ms_ = 0;
  int64_t next_offer_ms_ = 0;  // INT64_MAX while an offer of indexes is pending
  // The changes of this node's configuration. They are in force here until the cluster has decided on them.
  CatalogEntries provisional_;
  int64_t next_proposal_ms_ = 0;  // INT64_MAX while they are being proposed
  int64_t next_edit_check_ms_ = 0;
  bool proposal_decided_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_RUNNER_H_

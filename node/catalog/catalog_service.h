// Runs the catalog protocol on a thread of its own, which may wait for the disk. Thread-safe.
#ifndef SKEIN_NODE_CATALOG_CATALOG_SERVICE_H_
#define SKEIN_NODE_CATALOG_CATALOG_SERVICE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/catalog/applier.h"
#include "node/catalog/config_baseline.h"
#include "node/catalog/edits.h"
#include "node/catalog/settling.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class CatalogRunner;

inline constexpr char kAwaitsSharedUsers[] =
    "LOADING this node does not have the cluster's current users: use another node, and see CLUSTER DOCTOR there";

struct CatalogRequest {
  uint64_t client_id = 0;
  uint64_t fingerprint = 0;  // of the command
  bool changes_libraries = false;
  CatalogEdit edit;
  // Called once, on any thread. See bus::catalog::Request.
  std::function<void(const absl::Status&)> done;
};

struct CatalogReport {
  std::string_view state = "off";  // as in CLUSTER SHARED-STATE STATUS
  std::string waiting_for;
  bool waits_long = false;  // long enough to tell the operator
  uint64_t changes = 0;
  size_t users = 0, libraries = 0, voters = 0;
  std::vector<std::string> settings;
  bool active = false;
  bool blocked = false;  // no catalog will arrive until an operator acts
  bool joining = true;   // other members have, or may have, a catalog that this node lacks
  bool locked = false;   // this node has lost its catalog, and only local users can log in
  bool vouches = false;  // see CatalogService::MayForward
  int64_t current_until_ms = INT64_MAX, awake_until_ms = INT64_MAX;  // see bus::catalog::RevocationGuard
};

class CatalogService {
 public:
  explicit CatalogService(CatalogParts parts);
  ~CatalogService();

  // ---- Startup, in this order, and only in cluster mode
  // Reads the saved catalog and applies its users. `noted_round`: see bus::NoteSharedStateCommand.
  absl::Status Open(uint64_t noted_round);
  void RestoreSettings();
  // Call after the bus has been created.
  absl::Status Start();
  // Joins the thread. The loops and the bus must keep running until this returns.
  void Stop();

  // The configuration or the topology has changed.
  void Wake();
  void Receive(std::string from, std::string message);
  void Submit(CatalogRequest request);

  // Whether commands change the catalog. If not, they change only this node.
  bool shares() const;
  bool SharesUser(std::string_view name) const;
  bool AcceptsMember(const bus::Topology* topology, std::string_view password) const;
  // With cluster-shared-state: whether this node knows the cluster's users, so that other nodes may trust the logins of
  // its proxy-port. It takes no lock.
  bool MayForward() const { return may_forward_.load(std::memory_order_acquire); }
  // Whether this node may soon have the cluster's current state, or learn that there is none. Commands that depend on
  // it wait meanwhile. It takes no lock once the node has settled.
  bool IsSettling();
  // These three keep new data from logins that have been revoked. They take no lock unless a member is withheld.
  int64_t current_until_ms() const { return current_until_ms_.load(std::memory_order_acquire); }
  int64_t awake_until_ms() const { return awake_until_ms_.load(std::memory_order_acquire); }
  bool Withholds(const std::string& member) const { return parts_.withheld->Contains(member); }
  CatalogReport report() const;
  const CatalogApplier& applier() const { return applier_; }
  // Names an entry that this node, or a change of its configuration that the cluster, has not applied. Returns an empty
  // string if there is none.
  std::string error() const;
  ConfigBaseline& baseline() { return baseline_; }
  LibraryEditor& library_editor() { return library_editor_; }
  StandbyState& standby() { return applier_.standby(); }

 private:
  struct Inbox {
    std::vector<std::pair<std::string, std::string>> messages;
    size_t message_bytes = 0;
    std::vector<CatalogRequest> requests;
    bool stop = false;
  };

  void Publish(const CatalogReport& report);
  void Run();
  Inbox Wait(int64_t ms);

  const CatalogParts parts_;
  CatalogApplier applier_{&parts_};
  LibraryEditor library_editor_;
  ConfigBaseline baseline_{parts_.node};
  std::unique_ptr<CatalogRunner> runner_;  // owned by the catalog thread after Start
  storage::Thread thread_;
  std::atomic<bool> may_forward_{false}, settled_{false};
  std::atomic<int64_t> current_until_ms_{INT64_MAX}, awake_until_ms_{INT64_MAX};

  mutable storage::Mutex mutex_;
  storage::CondVar wake_;
  bool woken_ ABSL_GUARDED_BY(mutex_) = false;
  bool running_ ABSL_GUARDED_BY(mutex_) = false;
  Inbox inbox_ ABSL_GUARDED_BY(mutex_);
  CatalogReport report_ ABSL_GUARDED_BY(mutex_);
  SettlingPeriod settling_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_CATALOG_SERVICE_H_

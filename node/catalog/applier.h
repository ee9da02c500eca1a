// Applies catalog entries (the shared users, settings, function libraries and search indexes) to this node. Used only
// on the catalog thread, unless stated otherwise.
#ifndef SKEIN_NODE_CATALOG_APPLIER_H_
#define SKEIN_NODE_CATALOG_APPLIER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bus/api/withheld_members.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/catalog/entries.h"
#include "node/catalog/index_follower.h"
#include "node/catalog/standby_state.h"
#include "node/config/change.h"
#include "node/runtime/loops.h"
#include "node/scripting/sources.h"
#include "storage/base/mutex.h"

namespace skein::node {

// The catalog's dependencies. All are thread-safe and outlive the catalog thread.
struct CatalogParts {
  Node* node;
  const PerLoop<Loop>* loops;
  const LibrarySources* libraries;
  // Disconnects the clients that a change of users affects; those in `waiting` get their replies first.
  void (*review_clients)(Node& node, Loop& loop, std::span<const uint64_t> waiting);
  // Replaces this primary's libraries and search indexes with those of the catalog. With `cautious`, does not write
  // while the primary may have lost data that a replica still has.
  std::function<void(bool cautious, std::function<void(const absl::Status&)> done)> write_libraries;
  // See NodeCredentials::SecretsWith.
  std::function<bus::SecretsPtr(const bus::Topology* topology, std::string_view node_id)> secrets;
  // Changes cluster-shared-state soon, unless the operator has set it.
  std::function<void(bool shares)> imply_sharing;
  // Lets the commands that wait for the shared state try again.
  std::function<void()> wake_commands;
  bus::WithheldMembers* withheld;
};

class CatalogApplier {
 public:
  // `parts` must outlive this.
  explicit CatalogApplier(const CatalogParts* parts) : parts_(*parts), indexes_(parts->node) {}

  // Called by the startup threads: RestoreUsers before any client is served, RestoreSettings before data is loaded.
  void RestoreUsers(const CatalogEntries& entries);
  void RestoreSettings(const CatalogEntries& entries);

  // See bus::catalog::Host::Apply. Waits a limited time for the loops; a slower loop applies the change later.
  void Apply(const CatalogEntries& entries, const CatalogEntries& changes, bool first,
             const std::vector<uint64_t>& waiting);
  // Disables all users that are not local, until the first Apply. Called at startup in place of RestoreUsers.
  void LockUsers();
  // See bus::catalog::Host::OnLate. Checks the logins of the users named in `keys` again, and disconnects the clients
  // whose logins are no longer valid.
  void ReviewLogins(const std::vector<std::string>& keys, const std::vector<uint64_t>& waiting);
  // Writes the catalog's libraries and indexes if this node is a primary and has different ones, for example after a
  // promotion.
  void PollLibraries(int64_t wait_ms);
  // A client has asked this node to change libraries.
  void ExpectLibraryChange() {
    cautious_ = false;
    expects_libraries_ = true;
  }
  // Called when the node no longer has a catalog. Entries that have been applied remain in effect.
  void Forget();
  // Takes the cluster's standby role from the entries. A node that has left its cluster passes none.
  void ApplyStandbyRole(const CatalogEntries& entries);
  IndexFollower& index_follower() { return indexes_; }

  // ---- Any thread
  // Returns nullopt if there is no catalog.
  std::optional<storage::Libraries> libraries() const;
  uint64_t libraries_digest() const { return libraries_digest_; }
  StandbyState& standby() { return standby_; }
  // Null if there is no catalog, or if the cluster is unsharded.
  IndexCatalogPtr indexes() const { return indexes_.current(); }
  std::shared_ptr<const IndexComparison> CompareIndexes() const { return indexes_.Compare(); }
  // Names one of the entries that could not be applied, with the reason. Returns an empty string if there is none.
  std::string error() const;

 private:
  // Returns whether a user has changed.
  bool ApplyUsers(const CatalogEntries& changes, bool first);
  void ReviewClients(const std::vector<uint64_t>& waiting);
  ConfigPairs SettingsToApply(const CatalogEntries& entries, const CatalogEntries& changes);
  void ApplySettings(const ConfigPairs& pairs);
  void TakeLibraries(const CatalogEntries& entries);
  bool LibrariesDue();
  void NoteResult(const std::string& key, const absl::Status& status);

  const CatalogParts& parts_;
  IndexFollower indexes_;
  StandbyState standby_;
  std::atomic<uint64_t> libraries_digest_ = 0;  // 0: there is no catalog
  bool cautious_ = false;                       // see CatalogParts::write_libraries
  bool expects_libraries_ = false;
  std::future<absl::Status> write_;
  int64_t next_write_ms_ = 0;

  mutable storage::Mutex mutex_;
  std::optional<storage::Libraries> libraries_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::string> errors_ ABSL_GUARDED_BY(mutex_);  // by key
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_APPLIER_H_

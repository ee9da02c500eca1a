// Makes the whole databases of a backup whole in the target of a restore.
#ifndef SKEIN_OPS_ADMIN_DATA_RESTORED_DATABASES_H_
#define SKEIN_OPS_ADMIN_DATA_RESTORED_DATABASES_H_

#include <chrono>

#include "ops/admin/data/primaries.h"

namespace skein::admin {

class RestoredDatabases {
 public:
  // The pointers outlive this object.
  RestoredDatabases(Primaries* target, std::chrono::seconds limit, Output* output)
      : target_(target), limit_(limit), output_(output) {}

  // Finds the databases of `whole` that must change, and checks that they can. It changes nothing. `replace` says that
  // the target will be flushed.
  absl::Status Plan(const DatabaseSet& whole, bool replace);
  bool WillChange(uint32_t database) const { return empty_.contains(database) || occupied_.contains(database); }

  // The empty databases change first, so that an unforeseen refusal comes before any key is deleted.
  absl::Status ChangeBeforeFlush() { return Change(empty_); }
  absl::Status ChangeAfterFlush() { return Change(occupied_); }

 private:
  // If one database cannot be made whole, the databases changed before it are made sharded again.
  absl::Status Change(const DatabaseSet& databases);

  Primaries* const target_;
  const std::chrono::seconds limit_;
  Output* const output_;
  DatabaseSet empty_, occupied_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_RESTORED_DATABASES_H_

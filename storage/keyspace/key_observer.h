// Sees every change to the keys of one database, whatever its cause is: a command, a replayed record, expiration,
// eviction, or a slot that is being imported. Its methods run with the lock of the storage shard, and must not change
// the shard.
#ifndef SKEIN_STORAGE_KEYSPACE_KEY_OBSERVER_H_
#define SKEIN_STORAGE_KEYSPACE_KEY_OBSERVER_H_

#include "storage/base/types.h"
#include "storage/keyspace/entry.h"

namespace skein::storage {

class KeyObserver {
 public:
  // Returns false only if the two callbacks for keys do nothing for this key. Several threads may call it at once.
  virtual bool MayObserve(std::string_view key) const = 0;
  // The key still has this entry, which is about to be changed, replaced or deleted.
  virtual void BeforeKeyChange(const Key& key, const Entry& entry) = 0;
  // The key has been created or changed, and now has this entry.
  virtual void AfterKeyChange(const Key& key, const Entry& entry) = 0;
  // A command or a replayed record has ended, possibly without a change.
  virtual void OnRecordEnd() = 0;
  // Any key may have changed, because the database has been emptied or exchanged. While a snapshot is loaded, this
  // call precedes each key, and no record ends.
  virtual void OnDatabaseReplaced() = 0;

 protected:
  ~KeyObserver() = default;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_KEY_OBSERVER_H_

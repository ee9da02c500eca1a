// The large values that snapshots share with a storage shard until they are written. Deleting such a value frees
// nothing yet, so its memory is accounted for here. Thread: the shard's; a loan may be released on any thread.
#ifndef SKEIN_STORAGE_KEYSPACE_BORROWED_VALUES_H_
#define SKEIN_STORAGE_KEYSPACE_BORROWED_VALUES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/entry.h"

namespace skein::storage {

class Database;

class BorrowedValues {
 public:
  using Loan = std::shared_ptr<const void>;
  struct Retained {
    uint64_t bytes = 0, largest = 0;
  };

  // The value is borrowed for as long as the result lives.
  Loan Lend(const Database* database, const Entry& entry);
  // A large value has been deleted or replaced. Its database is not known, so one of the same name may be taken for it.
  void OnDeleted(std::string_view key);
  void OnFlushed(const Database* database);
  // The deleted values that are still borrowed.
  Retained retained() const;
  // Drops the records of released loans.
  void Prune();

 private:
  struct Value {
    std::weak_ptr<const void> loan;
    const Database* database;  // only compared
    uint64_t bytes;
  };

  std::multimap<std::string, Value, std::less<>> live_;
  std::vector<Value> deleted_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_BORROWED_VALUES_H_

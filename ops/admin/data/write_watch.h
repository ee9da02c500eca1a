// Notices writes on a source that is not paused.
#ifndef SKEIN_OPS_ADMIN_DATA_WRITE_WATCH_H_
#define SKEIN_OPS_ADMIN_DATA_WRITE_WATCH_H_

#include <map>
#include <string>
#include <utility>

#include "ops/admin/data/command_table.h"
#include "ops/admin/data/primaries.h"

namespace skein::admin {

// Counts the calls of write commands in INFO commandstats, which includes those in scripts and transactions. Keys that
// expire do not count.
class WriteWatch {
 public:
  // The pointers outlive the result. FailedPrecondition if the source has no suitable statistics.
  static absl::StatusOr<WriteWatch> Begin(Primaries* source, const CommandTable* commands);

  // Unavailable if the source may have been written to since Begin.
  absl::Status Check() const;

 private:
  using Counters = std::map<std::pair<Address, std::string>, std::string>;

  WriteWatch(Primaries* source, const CommandTable* commands) : source_(source), commands_(commands) {}
  absl::StatusOr<Counters> Read() const;

  Primaries* source_;
  const CommandTable* commands_;
  Counters first_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_WRITE_WATCH_H_

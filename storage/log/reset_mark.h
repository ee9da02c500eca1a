// Marks the record with which a node empties its own copy when it leaves its shard. No client has asked for that
// record, so no write is lost if the node returns to the shard and removes it.
#ifndef SKEIN_STORAGE_LOG_RESET_MARK_H_
#define SKEIN_STORAGE_LOG_RESET_MARK_H_

#include <string_view>

#include "storage/log/effect.h"
#include "storage/log/log.h"

namespace skein::storage {

// Call it at the start of the record, before the flush. To every reader, the mark is just one more flush.
inline void AppendResetMark(Log* log) {
  log->AppendEffect(0, kNoSlot, LoggedEffect("FLUSHALL", "reset", {}, {}, /*needs=*/1));
}

inline bool HasResetMark(std::string_view body) { return body.starts_with("*1\r\n$14\r\nFLUSHALL:reset\r\n"); }

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_RESET_MARK_H_

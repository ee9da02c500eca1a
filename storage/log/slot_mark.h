// An ownership record says which slots of a storage shard the node's cluster shard owns from that point in the log on
// (storage/FORMAT.md). It changes no data. These functions are pure, and any thread may call them.
#ifndef SKEIN_STORAGE_LOG_SLOT_MARK_H_
#define SKEIN_STORAGE_LOG_SLOT_MARK_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/log/log.h"

namespace skein::storage {

// The ownership is encoded in the event name of a SELECT effect, which changes no data.
inline constexpr std::string_view kSlotMarkEffect = "SELECT:slots/";
inline constexpr uint8_t kSlotMarkLevel = 1;

struct SlotMark {
  std::string owned, open;  // "0-99,200-200". Open slots are being moved in or out key by key.
  std::string changes;      // "LABEL=RANGES;LABEL=RANGES": the slots that are known to change exactly here
  bool operator==(const SlotMark&) const = default;
};

// Appends a whole record. The log must have no open record.
void AppendSlotMark(const SlotMark& mark, UnixMillis time, Log* log);
// Parses the body of an ownership record. For any other data record, reads only the first bytes and returns nothing.
std::optional<SlotMark> ReadSlotMark(std::string_view body);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_SLOT_MARK_H_

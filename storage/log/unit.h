// A unit is a command, transaction or script that writes to several storage shards. It has one record, a part, in each
// of their logs, and each part names all of them (storage/FORMAT.md). Pure functions; any thread.
#ifndef SKEIN_STORAGE_LOG_UNIT_H_
#define SKEIN_STORAGE_LOG_UNIT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/base/types.h"
#include "storage/log/record.h"

namespace skein::storage {

struct UnitPart {
  uint32_t shard = 0;
  uint64_t reign = 0;  // the ReignTag of the reign that it was written in
  Lsn lsn = 0;         // where its record starts
  bool operator==(const UnitPart&) const = default;
};
// In ascending order of storage shards, at most one for each.
using UnitParts = std::vector<UnitPart>;

// A part is named in the event of a SELECT, which changes no data.
inline constexpr std::string_view kUnitEffect = "SELECT:unit/";
inline constexpr uint8_t kUnitLevel = 1;

uint64_t ReignTag(const Reign& reign);

// "SHARD/REIGN/LSN".
std::string EncodeUnitPart(const UnitPart& part);
std::optional<UnitPart> ParseUnitPart(std::string_view text);

// False for nearly all records that are not parts.
inline bool MayBeUnitPart(const RecordHeader& header, std::string_view body) {
  return header.slot == kNoSlot && header.kind == RecordKind::kData && body.find(kUnitEffect) != std::string_view::npos;
}
// The parts that a record of storage shard `shard` names; none if it belongs to no unit. DataLoss if they are
// malformed, or do not include the record itself.
absl::StatusOr<UnitParts> ReadUnitParts(const RecordHeader& header, std::string_view body, uint32_t shard,
                                        uint32_t shards);

enum class PartState : uint8_t {
  kPresent,
  kMissing,  // the log is in the part's reign, and ends before it
  kLost,     // the log has continued without it
  kUnknown,  // the log ends before it, and may or may not lead to its reign
};
PartState StateOfPart(const UnitPart& part, const std::vector<Reign>& history, Lsn end);

// A log's dependencies are the latest part that its records name in each other log. A data set has no partial unit if
// all dependencies are present.
void SetDependency(const UnitPart& part, UnitParts* dependencies);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_UNIT_H_

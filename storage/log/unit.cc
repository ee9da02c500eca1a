#include "storage/log/unit.h"

#include <algorithm>
#include <charconv>
#include <iterator>

#include "absl/strings/str_cat.h"

namespace skein::storage {

uint64_t ReignTag(const Reign& reign) {
  uint64_t tag = 0;
  for (size_t i = 0; i < sizeof(tag); ++i) tag = tag << 8 | reign.id[i];
  return tag;
}

std::string EncodeUnitPart(const UnitPart& part) {
  return absl::StrCat(part.shard, "/", absl::Hex(part.reign, absl::kZeroPad16), "/", part.lsn);
}

std::optional<UnitPart> ParseUnitPart(std::string_view text) {
  const size_t first = text.find('/'), second = text.rfind('/');
  if (first == second) return std::nullopt;
  UnitPart part;
  const char* const at = text.data();
  std::from_chars(at, at + first, part.shard);
  std::from_chars(at + first + 1, at + second, part.reign, 16);
  std::from_chars(at + second + 1, at + text.size(), part.lsn);
  if (EncodeUnitPart(part) != text) return std::nullopt;
  return part;
}

absl::StatusOr<UnitParts> ReadUnitParts(const RecordHeader& header, std::string_view body, uint32_t shard,
                                        uint32_t shards) {
  UnitParts parts;
  if (!MayBeUnitPart(header, body)) return parts;
  for (std::vector<std::string_view> argv; TakeResp(&body, &argv);) {
    if (!argv.front().starts_with(kUnitEffect)) continue;
    const std::optional<UnitPart> part = ParseUnitPart(argv.front().substr(kUnitEffect.size()));
    if (!part || part->shard >= shards || (!parts.empty() && part->shard <= parts.back().shard)) {
      return absl::DataLossError("a record names an invalid part of its transaction");
    }
    parts.push_back(*part);
  }
  const auto is_own = [&](const UnitPart& part) { return part.shard == shard && part.lsn == header.lsn; };
  if (parts.empty() || std::ranges::any_of(parts, is_own)) return parts;
  return absl::DataLossError("a record is not among the parts of its transaction");
}

PartState StateOfPart(const UnitPart& part, const std::vector<Reign>& history, Lsn end) {
  const auto reign = std::ranges::find(history, part.reign, ReignTag);
  if (reign == history.end()) {
    // The oldest reigns are forgotten.
    if (history.size() == kMaxReigns && part.lsn < history.front().first_lsn) return PartState::kPresent;
    return part.lsn < end ? PartState::kLost : PartState::kUnknown;
  }
  const auto next = std::next(reign);
  if (next == history.end()) return part.lsn < end ? PartState::kPresent : PartState::kMissing;
  return part.lsn < next->first_lsn ? PartState::kPresent : PartState::kLost;
}

void SetDependency(const UnitPart& part, UnitParts* dependencies) {
  const auto at = std::ranges::lower_bound(*dependencies, part.shard, {}, &UnitPart::shard);
  if (at != dependencies->end() && at->shard == part.shard) {
    *at = part;
  } else {
    dependencies->insert(at, part);
  }
}

}  // namespace skein::storage

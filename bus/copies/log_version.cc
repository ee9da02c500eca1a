#include "bus/copies/log_version.h"

#include <algorithm>

namespace skein::bus::copies {
namespace {

uint64_t SizeOf(const LogVersion& log) {
  uint64_t bytes = 0;
  for (const LogVersion::Reign& reign : log.reigns) bytes += reign.bytes;
  return bytes;
}

bool Outranks(const LogVersion& log, const LogVersion& other) {
  if (const std::optional<Surplus> surplus = SurplusOf(log, other)) return surplus > SurplusOf(other, log);
  return log.first_epoch != other.first_epoch ? BeganAfterLoss(other, log) : SizeOf(log) > SizeOf(other);
}

}  // namespace

LogVersion VersionOfTip(uint64_t reign, uint64_t epoch, uint64_t end) {
  constexpr LogVersion::Reign kCommonPast{.id = UINT64_MAX};
  return {{{reign, epoch, end + 1}, kCommonPast}};  // even an empty log is no prefix of an unknown reign
}

std::optional<Surplus> SurplusOf(const LogVersion& log, const LogVersion& other) {
  Surplus surplus;
  for (const LogVersion::Reign& reign : log.reigns) {
    const auto common = std::ranges::find(other.reigns, reign.id, &LogVersion::Reign::id);
    if (common != other.reigns.end()) {
      surplus.bytes += reign.bytes - std::min(reign.bytes, common->bytes);
      return surplus;
    }
    surplus.bytes += reign.bytes;
    if (reign.bytes != 0) surplus.later_epoch = std::max(surplus.later_epoch, reign.epoch);
  }
  return std::nullopt;
}

std::optional<Surplus> SurplusOf(std::span<const LogVersion> copy, std::span<const LogVersion> other) {
  if (copy.empty() || copy.size() != other.size()) return std::nullopt;
  Surplus total;
  for (size_t i = 0; i < copy.size(); ++i) {
    const std::optional<Surplus> surplus = SurplusOf(copy[i], other[i]);
    if (!surplus.has_value()) return std::nullopt;
    total = {std::max(total.later_epoch, surplus->later_epoch), total.bytes + surplus->bytes};
  }
  return total;
}

Relation Compare(const LogVersion& log, const LogVersion& other) {
  if (log.empty()) return Relation::kIncluded;
  if (other.empty()) return Relation::kExtends;
  const std::optional<Surplus> ahead = SurplusOf(log, other), behind = SurplusOf(other, log);
  if (!ahead.has_value() || !behind.has_value()) return Relation::kUnrelated;
  if (ahead->bytes == 0) return Relation::kIncluded;
  if (behind->bytes == 0) return Relation::kExtends;
  return ahead->later_epoch > behind->later_epoch ? Relation::kSupersedes : Relation::kDiverges;
}

bool BeganAfterLoss(const LogVersion& log, const LogVersion& other) { return log.first_epoch > other.first_epoch; }

std::optional<size_t> ChooseSource(const LogVersion& own, std::span<const Offer> offers) {
  std::optional<size_t> best;
  for (size_t i = 0; i < offers.size(); ++i) {
    const Relation relation = Compare(offers[i].log, own);
    const bool better =
        relation == Relation::kExtends || (relation == Relation::kSupersedes && offers[i].may_supersede);
    if (better && (!best.has_value() || Outranks(offers[i].log, offers[*best].log))) best = i;
  }
  return best;
}

}  // namespace skein::bus::copies

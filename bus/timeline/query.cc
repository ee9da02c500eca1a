#include "bus/timeline/query.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <string_view>

#include "fmt/format.h"
#include "fmt/ranges.h"

namespace skein::bus::timeline {
namespace {

constexpr size_t kMinIdPrefix = 6, kMaxFilters = 16, kQuotedBytes = 128;
constexpr size_t kNewestHighlights = 100, kSectionHighlights = 10;

// A name stands for several IDs once its node has been replaced.
std::set<std::string> IdsOf(std::string_view word, const Entries& entries, const Topology& topology) {
  std::set<std::string> ids;
  const auto check = [&](const std::string& id, const std::string& name) {
    if (!word.empty() && (name == word || (word.size() >= kMinIdPrefix && id.starts_with(word)))) ids.insert(id);
  };
  for (const TopologyNode& node : topology.nodes) {
    check(node.id(), node.name());
    check(node.id(), AddressOf(node));
  }
  for (const EntryPtr& entry : entries) {
    check(entry->node().id(), entry->node().name());
    check(entry->peer().id(), entry->peer().name());
  }
  return ids;
}

}  // namespace

absl::StatusOr<Entries> Select(const Entries& entries, const Topology& topology, const Query& query) {
  if (query.kinds.size() > kMaxFilters || query.nodes.size() > kMaxFilters) {
    return absl::InvalidArgumentError(
        fmt::format("Too many filters: give at most {0} kinds and {0} nodes", kMaxFilters));
  }
  for (const std::string_view kind : query.kinds) {
    if (std::ranges::count(kKindNames, kind) != 0) continue;
    return absl::InvalidArgumentError(fmt::format("Unknown kind of event '{}': use one of {}",
                                                  kind.substr(0, kQuotedBytes), fmt::join(kKindNames, ", ")));
  }
  std::set<std::string> ids;
  for (const std::string_view word : query.nodes) {
    std::set<std::string> found = IdsOf(word, entries, topology);
    if (found.empty()) {
      return absl::InvalidArgumentError(
          fmt::format("Unknown node '{}': give its name, its IP address and port, or six or more characters of its ID",
                      word.substr(0, kQuotedBytes)));
    }
    ids.merge(found);
  }
  Entries selected;
  for (const EntryPtr& entry : entries) {
    if (selected.size() == query.count || entry->unix_ms() < query.since_ms) break;
    if (!query.kinds.empty() && std::ranges::count(query.kinds, entry->kind()) == 0) continue;
    if (ids.empty() || ids.contains(entry->node().id()) || ids.contains(entry->peer().id())) selected.push_back(entry);
  }
  return selected;
}

Entries Highlights(const Entries& entries) {
  Entries selected;
  std::array<size_t, kSections> seen{};
  for (const EntryPtr& entry : entries) {
    if (seen[entry->section()]++ < kSectionHighlights || selected.size() < kNewestHighlights) selected.push_back(entry);
  }
  return selected;
}

}  // namespace skein::bus::timeline

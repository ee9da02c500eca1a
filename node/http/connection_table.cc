#include "node/http/connection_table.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace skein::node {

std::optional<int> ConnectionTable::Add(int fd, std::string address) {
  entries_.push_back({fd, std::move(address), false});
  if (entries_.size() <= limit_) return std::nullopt;
  std::map<std::string_view, size_t> counts;
  for (const Entry& entry : entries_) ++counts[entry.address];
  const auto weight = [&](const Entry& entry) { return entry.waiting ? 0 : counts[entry.address]; };
  const int evicted = std::ranges::max_element(entries_.begin(), entries_.end() - 1, {}, weight)->fd;
  Remove(evicted);
  return evicted;
}

void ConnectionTable::Touch(int fd, bool waiting) {
  const auto entry = std::ranges::find(entries_, fd, &Entry::fd);
  if (entry == entries_.end()) return;
  entry->waiting = waiting;
  std::rotate(entry, entry + 1, entries_.end());
}

void ConnectionTable::Remove(int fd) {
  std::erase_if(entries_, [fd](const Entry& entry) { return entry.fd == fd; });
}

}  // namespace skein::node

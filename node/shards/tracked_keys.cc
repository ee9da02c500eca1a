#include "node/shards/tracked_keys.h"

#include <algorithm>
#include <utility>

namespace skein::node {
namespace {

// The average size of a key's name and readers up to which the table can hold max_keys_ of them.
constexpr size_t kBytesPerKey = 256;
// More than one, so that a table above its limit shrinks under load.
constexpr size_t kEvictionsPerAdd = 4;

}  // namespace

bool TrackedKeys::over_limit() const {
  return max_keys_ != 0 &&
         std::max(table_.size(), (name_bytes_ + items_ * sizeof(uint64_t)) / kBytesPerKey) > max_keys_;
}

void TrackedKeys::Add(std::string_view key, uint64_t client, Invalidate evicted) {
  auto entry = table_.lower_bound(key);
  if (entry == table_.end() || entry->first != key) {
    entry = table_.try_emplace(entry, std::string(key));
    name_bytes_ += key.size();
  }
  Readers& readers = entry->second;
  auto* const place = std::lower_bound(readers.begin(), readers.end(), client);
  if (place != readers.end() && *place == client) return;
  readers.insert(place, client);
  ++items_;
  Maintain(kEvictionsPerAdd + key.size() / kBytesPerKey, evicted);
}

TrackedKeys::Table::iterator TrackedKeys::Erase(Table::iterator entry, Invalidate invalidate) {
  invalidate(entry->first, {entry->second.data(), entry->second.size()});
  items_ -= entry->second.size();
  name_bytes_ -= entry->first.size();
  return table_.erase(entry);
}

void TrackedKeys::Remove(std::string_view key, Invalidate removed) {
  if (const auto entry = table_.find(key); entry != table_.end()) Erase(entry, removed);
}

void TrackedKeys::Clear() {
  if (!table_.empty()) retired_.push_back(std::exchange(table_, {}));
  items_ = name_bytes_ = 0;
}

bool TrackedKeys::Maintain(size_t budget, Invalidate evicted) {
  for (size_t left = budget; left > 0 && !retired_.empty(); --left) {
    retired_.front().erase(std::prev(retired_.front().end()));
    if (retired_.front().empty()) retired_.pop_front();
  }
  if (over_limit()) {
    auto next = table_.lower_bound(hand_);
    for (; budget > 0 && over_limit(); --budget) next = Erase(next == table_.end() ? table_.begin() : next, evicted);
    hand_ = next == table_.end() ? "" : next->first.substr(0, kBytesPerKey);
  }
  return !table_.empty() || !retired_.empty();
}

}  // namespace skein::node

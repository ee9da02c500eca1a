#include "storage/modules/json/name_index.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "storage/base/types.h"
#include "storage/modules/json/sequence.h"
#include "storage/modules/json/text.h"

namespace skein::storage::json {
namespace {

using IndexKeys = std::vector<uint64_t>;

// A full block takes 512 bytes.
constexpr size_t kMaxBlockKeys = 62, kMinBlockKeys = 16;

uint64_t IndexKey(std::string_view name, uint64_t label) { return HashKey(name) << 32 | label; }

std::span<const uint64_t> KeysIn(const Link& block) {
  return {reinterpret_cast<const uint64_t*>(block.node->data()), block.count};
}

// Sorted. Names with the same hash in the same leaf share a key.
IndexKeys KeysOfMembers(std::span<const Link> leaves) {
  IndexKeys keys;
  keys.reserve(kMaxBlockKeys);
  for (const Link& leaf : leaves) {
    const char* const limit = leaf.node->data() + leaf.node->size;
    for (const char* at = leaf.node->data(); at < limit;) {
      const char* const colon = SkipString(at, limit);
      keys.push_back(IndexKey({at + 1, colon - 1}, leaf.label));
      at = leaf.count == 1 ? limit : SkipValue(colon + 1, limit) + 1;
    }
  }
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

Links BlocksOfKeys(std::span<const uint64_t> keys) {
  Links blocks;
  for (size_t left = (keys.size() + kMaxBlockKeys - 1) / kMaxBlockKeys; left > 0; --left) {
    const std::span<const uint64_t> part = keys.first(keys.size() / left);
    const std::string_view bytes(reinterpret_cast<const char*>(part.data()), part.size_bytes());
    blocks.push_back(NewBlock(part.size(), {bytes}, part.front()));
    keys = keys.subspan(part.size());
  }
  return blocks;
}

// Removes the key if it is present, and otherwise inserts it.
void ToggleKey(Link* index, uint64_t key) {
  IndexKeys keys;
  keys.reserve(kMaxBlockKeys + kMinBlockKeys);
  const uint32_t first = index->node == nullptr ? 0 : LeafByLabel(*index, key).first;
  uint32_t last = first;
  while (last < index->count && keys.size() < kMinBlockKeys) {
    const std::span<const uint64_t> more = KeysIn(LeafAt(*index, last));
    keys.insert(keys.end(), more.begin(), more.end());
    last += more.size();
  }
  const auto at = std::lower_bound(keys.begin(), keys.end(), key);
  at != keys.end() && *at == key ? keys.erase(at) : keys.insert(at, key);
  Links removed;
  ReplaceLeaves(index, first, last, BlocksOfKeys(keys), &removed);
  for (const Link& block : removed) Drop(block);
}

}  // namespace

Link NewNameIndex(std::span<const Link> leaves) { return NewSequence(BlocksOfKeys(KeysOfMembers(leaves))); }

void UpdateNameIndex(Link* index, std::span<const Link> before, std::span<const Link> after) {
  const IndexKeys old_keys = KeysOfMembers(before), new_keys = KeysOfMembers(after);
  IndexKeys changed;
  std::set_symmetric_difference(old_keys.begin(), old_keys.end(), new_keys.begin(), new_keys.end(),
                                std::back_inserter(changed));
  for (const uint64_t key : changed) ToggleKey(index, key);
}

void ForEachLabel(const Link& index, std::string_view name, absl::FunctionRef<bool(uint32_t)> visit) {
  const uint64_t lowest = IndexKey(name, 0);
  for (Leaf block = LeafByLabel(index, lowest);; block = LeafAt(index, block.end())) {
    for (const uint64_t key : KeysIn(block)) {
      if (key >= lowest && (key - lowest > UINT32_MAX || !visit(static_cast<uint32_t>(key)))) return;
    }
    if (block.end() == index.count) return;
  }
}

}  // namespace skein::storage::json

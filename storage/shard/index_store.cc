#include "storage/shard/index_store.h"

#include <string>
#include <utility>
#include <vector>

#include "storage/shard/effect_rows.h"
#include "storage/shard/write_context.h"

namespace skein::storage {

void IndexStore::Set(IndexDefinition definition) {
  const std::vector<std::string> words = IndexDefinitionWords(definition);
  const std::vector<std::string_view> views(words.begin(), words.end());
  if (!context_.Append(0, kNoSlot, Verb::kIndexSet, "", {}, views)) return;
  PutIndexDefinition(std::move(definition), &indexes_);
  Announce();
}

bool IndexStore::Delete(std::string_view name) {
  const auto found = indexes_.find(name);
  if (found == indexes_.end() || !context_.Append(0, kNoSlot, Verb::kIndexDelete, "", {name})) return false;
  indexes_.erase(found);
  Announce();
  return true;
}

void IndexStore::Clear() {
  if (indexes_.empty() || !context_.Append(0, kNoSlot, Verb::kIndexClear, "", {})) return;
  indexes_.clear();
  Announce();
}

void IndexStore::Load(const IndexDefinitions& definitions) {
  if (definitions.empty()) return;
  for (const auto& [name, definition] : definitions) indexes_[name] = definition;
  Announce();
}

void IndexStore::Announce() {
  needed_level_.store(indexes_.empty() ? 0 : kIndexLevel, std::memory_order_relaxed);
  context_.notifier().AnnounceIndexDefinitions(indexes_);
}

}  // namespace skein::storage

#include "storage/shard/library_store.h"

#include <memory>
#include <string>

#include "storage/shard/effect_rows.h"
#include "storage/shard/write_context.h"

namespace skein::storage {

void LibraryStore::Put(std::span<const std::string_view> sources) {
  for (const std::string_view source : sources) {
    libraries_[LibraryName(source)] = std::make_shared<const std::string>(source);
  }
  context_.notifier().AnnounceLibraries(libraries_);
}

void LibraryStore::Load(const Libraries& libraries) {
  if (libraries.empty()) return;
  for (const auto& [name, source] : libraries) libraries_[name] = source;
  context_.notifier().AnnounceLibraries(libraries_);
}

void LibraryStore::Set(std::span<const std::string_view> sources) {
  if (sources.empty()) return;
  if (!context_.Append(0, kNoSlot, Verb::kLibrarySet, "", {}, sources)) return;
  Put(sources);
}

void LibraryStore::Reset(std::span<const std::string_view> sources) {
  if (sources.empty() && libraries_.empty()) return;
  if (!context_.Append(0, kNoSlot, Verb::kLibraryReset, "", {}, sources)) return;
  libraries_.clear();
  Put(sources);
}

bool LibraryStore::Delete(std::string_view name) {
  const auto found = libraries_.find(name);
  if (found == libraries_.end()) return false;
  if (!context_.Append(0, kNoSlot, Verb::kLibraryDelete, "", {name})) return false;
  libraries_.erase(found);
  Put({});
  return true;
}

}  // namespace skein::storage

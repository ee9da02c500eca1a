// The effects on function libraries.
#include <memory>
#include <string>

#include "storage/shard/effect_rows.h"
#include "storage/shard/shard.h"

namespace skein::storage {

void Shard::PutLibraries(std::span<const std::string_view> sources) {
  for (const std::string_view source : sources) {
    libraries_[LibraryName(source)] = std::make_shared<const std::string>(source);
  }
  for (MutationObserver* observer : observers_) observer->OnLibraries(libraries_);
}

void Shard::SetLibraries(std::span<const std::string_view> sources) {
  if (sources.empty()) return;
  if (!Append(0, kNoSlot, Verb::kLibrarySet, "", {}, sources)) return;
  PutLibraries(sources);
}

void Shard::ResetLibraries(std::span<const std::string_view> sources) {
  if (sources.empty() && libraries_.empty()) return;
  if (!Append(0, kNoSlot, Verb::kLibraryReset, "", {}, sources)) return;
  libraries_.clear();
  PutLibraries(sources);
}

bool Shard::DeleteLibrary(std::string_view name) {
  const auto found = libraries_.find(name);
  if (found == libraries_.end()) return false;
  if (!Append(0, kNoSlot, Verb::kLibraryDelete, "", {name})) return false;
  libraries_.erase(found);
  PutLibraries({});
  return true;
}

}  // namespace skein::storage

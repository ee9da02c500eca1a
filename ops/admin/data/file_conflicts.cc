#include "ops/admin/data/file_conflicts.h"

#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "fmt/format.h"

namespace skein::admin {
namespace {

absl::Status ConflictError(std::string_view subject, std::string_view alternative) {
  return absl::FailedPreconditionError(
      fmt::format("{} differs between the files; pass --merge to use the last one, or {}", subject, alternative));
}

class ConflictFinder final : public storage::RdbVisitor {
 public:
  ConflictFinder(const KeySelection* selection, const Slots& slots) : selection_(selection), slots_(slots) {}

  absl::Status OnItem(const storage::RdbItem& item) override {
    return Note(item, [&] { return absl::HashOf(PayloadOf(item), item.expire_at); });
  }
  // A large value is not decoded, and therefore counts as different from every other.
  uint64_t max_decoded() const override { return kMaxDecodedBytes; }
  absl::Status OnLargeValue(const storage::RdbItem& item, const storage::RdbLargeValue& /*value*/) override {
    return Note(item, [this] { return ++large_values_; });
  }

 private:
  absl::Status Note(const storage::RdbItem& item, absl::FunctionRef<uint64_t()> hash_value) {
    const std::optional<uint32_t> db = selection_->Place(storage::DatabaseNumber(item.db), item.key);
    if (!db || !slots_[storage::KeySlot(item.db, item.key)]) return absl::OkStatus();
    const uint64_t value = hash_value();
    if (values_.try_emplace(absl::HashOf(*db, item.key), value).first->second == value) return absl::OkStatus();
    return ConflictError(Key{*db, std::string(item.key)}.Text(), "leave it out with --exclude");
  }

  const KeySelection* const selection_;
  const Slots slots_;
  absl::flat_hash_map<uint64_t, uint64_t> values_;
  uint64_t large_values_ = 0;
};

}  // namespace

absl::Status CheckNoConflict(const RdbFiles& files, const RdbContents& contents) {
  for (const std::string& name : contents.replaced_libraries) {
    if (contents.libraries.contains(name)) return ConflictError("the library " + Quote(name), "--skip-functions");
  }
  for (const std::string& name : contents.replaced_indexes) {
    if (contents.indexes.contains(name)) return ConflictError("the search index " + Quote(name), "--skip-indexes");
  }
  if (contents.shared_slots.none()) return absl::OkStatus();
  ConflictFinder finder(&files.selection(), contents.shared_slots);
  return files.Read("comparing the files", &finder);
}

}  // namespace skein::admin

// The entries of module types. Their value bytes are a ModuleId, followed by the bytes that the type manages.
#ifndef SKEIN_STORAGE_KEYSPACE_MODULE_ENTRY_H_
#define SKEIN_STORAGE_KEYSPACE_MODULE_ENTRY_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "storage/keyspace/entry.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/value_type.h"
#include "storage/modules/module_type.h"
#include "storage/modules/registry.h"

namespace skein::storage {

class Keyspace;

// Owns an entry while its type creates or changes the value.
class ModuleEntry final : public ModuleValue {
 public:
  static const ValueTypeRow kRow;

  static bool Holds(const Entry& entry, ModuleId id) { return entry.type() == ValueType::kModule && IdOf(entry) == id; }
  // These need an entry of type kModule.
  static ModuleId IdOf(const Entry& entry) { return static_cast<ModuleId>(*entry.value()); }
  static std::string_view BytesOf(const Entry& entry) { return {entry.value() + 1, entry.value_size_ - size_t{1}}; }
  static const ModuleType& TypeOf(const Entry& entry) { return ModuleOf(IdOf(entry)).type(); }
  static ModuleFormat FormatOf(const Entry& entry) { return TypeOf(entry).FormatOf(BytesOf(entry)); }

  // `entry` is null for a new key. Without `keyspace`, DropLater frees at once.
  explicit ModuleEntry(ModuleId id, std::string_view key = {}, Entry* entry = nullptr, Keyspace* keyspace = nullptr)
      : id_(id), key_(key), entry_(entry), keyspace_(keyspace) {}

  std::span<char> bytes() override { return entry_ == nullptr ? std::span<char>() : MutableBytes(*entry_); }
  char* Resize(size_t size) override;
  void DropLater(std::string_view value) override;

  // Null if no value was created.
  Entry* Release() { return entry_.release(); }

 private:
  static std::span<char> MutableBytes(const Entry& entry) {
    const std::string_view bytes = BytesOf(entry);
    return {const_cast<char*>(bytes.data()), bytes.size()};
  }

  const ModuleId id_;
  const std::string_view key_;
  EntryPtr entry_;
  Keyspace* const keyspace_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_MODULE_ENTRY_H_

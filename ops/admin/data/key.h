// A key's name and database.
#ifndef SKEIN_OPS_ADMIN_DATA_KEY_H_
#define SKEIN_OPS_ADMIN_DATA_KEY_H_

#include <cstdint>
#include <functional>
#include <string>
#include <unordered_set>

#include "fmt/format.h"
#include "ops/admin/base/output.h"
#include "storage/base/slot.h"

namespace skein::admin {

struct Key {
  uint32_t db = 0;
  std::string name;

  // The hash slot of the key's name. A key in a whole database is stored in that database's slot instead.
  uint16_t slot() const { return storage::KeySlot(name); }
  // For messages: key "cart:7" in database 0.
  std::string Text() const {
    constexpr size_t kShown = 200;
    return fmt::format("key {}{} in database {}", Quote(std::string_view(name).substr(0, kShown)),
                       name.size() > kShown ? "..." : "", db);
  }
  bool operator==(const Key&) const = default;
};

struct KeyHash {
  size_t operator()(const Key& key) const { return std::hash<std::string>()(key.name) + key.db; }
};

using KeySet = std::unordered_set<Key, KeyHash>;

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_KEY_H_

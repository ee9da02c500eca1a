// The source's commands, as its COMMAND describes them: which keys each one changes.
#ifndef SKEIN_OPS_ADMIN_DATA_COMMAND_TABLE_H_
#define SKEIN_OPS_ADMIN_DATA_COMMAND_TABLE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "ops/admin/base/connection.h"

namespace skein::admin {

std::string Lowercase(std::string_view text);

class CommandTable {
 public:
  // One key specification. Source: "Command key specifications" in the Redis manual.
  struct KeySpec {
    enum class Kind : uint8_t { kRange, kCounted, kAnyArgument };
    Kind kind = Kind::kAnyArgument;
    int64_t begin = 0;        // the index at which the search starts
    int64_t step = 1;         // between keys
    int64_t last = 0;         // kRange: relative to `begin`; if negative, to the end
    int64_t count_index = 0;  // kCounted: where the number of keys is, relative to `begin`
    int64_t first = 0;        // kCounted: where the first key is, relative to `begin`
  };
  struct Entry {
    std::vector<KeySpec> changed;  // leaves out keys that are only read
    bool several_keys = false;
    bool administrative = false;
    bool writes = false;
  };

  // From replies to COMMAND. `further` adds the commands that `commands` lacks.
  explicit CommandTable(const Reply& commands, const Reply& further = {});

  // By a name in lower case, such as "get" or "xgroup|create". Null if there is none.
  const Entry* Find(const std::string& name) const;
  // The arguments that may be keys which the command changes. It may name too many, but never too few, unless it names
  // none. `name` is words[0] in lower case.
  std::vector<std::string_view> ChangedKeys(const std::string& name, const Words& words) const;

 private:
  void Add(const Reply& command);

  std::unordered_map<std::string, Entry> entries_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_COMMAND_TABLE_H_

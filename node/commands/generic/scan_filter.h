// The options that SCAN and CLUSTERSCAN share.
#ifndef SKEIN_NODE_COMMANDS_GENERIC_SCAN_FILTER_H_
#define SKEIN_NODE_COMMANDS_GENERIC_SCAN_FILTER_H_

#include <cstdint>
#include <string_view>

#include "node/acl/visibility.h"
#include "storage/keyspace/entry.h"

namespace skein::node {

struct ScanFilter {
  int64_t count = 10;
  std::string_view pattern = "*", type;

  // Takes MATCH, COUNT, TYPE or REQUIRE. Returns the error reply, or null.
  const char* Set(std::string_view option, std::string_view value);
  // Call after the last option; until then, no key matches. Returns the error reply, or null.
  const char* SetCaller(const Call& call);
  // It is false for a key that the caller may not read.
  bool Matches(const storage::Entry& entry) const;

 private:
  bool requires_all_ = false;
  uint32_t db_ = 0;
  Visibility visibility_;
};

// The slot of all keys that match `pattern`, if it is a literal up to its end or the end of its hash tag; else kNoSlot.
uint16_t SlotOfPattern(std::string_view pattern);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_GENERIC_SCAN_FILTER_H_

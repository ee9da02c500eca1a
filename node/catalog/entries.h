// What the keys and values of the catalog mean (README.md).
#ifndef SKEIN_NODE_CATALOG_ENTRIES_H_
#define SKEIN_NODE_CATALOG_ENTRIES_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "bus/catalog/state.h"
#include "node/acl/user.h"
#include "node/config/config.h"

namespace skein::node {

using CatalogEntries = bus::catalog::Entries;

inline constexpr std::string_view kUserPrefix = "user/", kSettingPrefix = "setting/", kLibraryPrefix = "library/",
                                  kAclFilePrefix = "aclfile/", kRenewalPrefix = "renewal/", kIndexPrefix = "index/";
inline constexpr std::string_view kIndexDroppedKey = "index-dropped";

// Returns the entries whose keys start with `prefix`, with the prefix removed from the keys.
CatalogEntries WithPrefix(const CatalogEntries& entries, std::string_view prefix);
void PutEntry(std::string_view prefix, std::string_view name, std::string value, CatalogEntries* entries);

// Whether cluster-local-state lists the entry.
bool IsLocalEntry(const Config& config, std::string_view prefix, std::string_view name);

// Parses the value of a user's entry. The error never contains a password hash.
absl::StatusOr<UserRules> ParseSharedUser(std::string_view name, std::string_view rules, CommandTable commands);

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_ENTRIES_H_

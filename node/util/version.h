// What the node calls itself.
#ifndef SKEIN_NODE_UTIL_VERSION_H_
#define SKEIN_NODE_UTIL_VERSION_H_

namespace skein::node {

inline constexpr char kSkeinVersion[] = "0.6.0";
// The abbreviated git commit of this build, or zeros if it is unknown, and whether the checkout had uncommitted
// changes.
const char* BuildCommit();
bool BuildIsDirty();

// The newest Redis whose data types are all implemented: clients choose features by it (HELLO, INFO redis_version).
// Version 8 would also promise JSON, search and vector sets. The version of an RDB file does not depend on it.
inline constexpr char kRedisVersion[] = "7.4.0";
inline constexpr int kRedisVersionNumber = 0x070400;

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_VERSION_H_

// What the node calls itself.
#ifndef SKEIN_NODE_UTIL_VERSION_H_
#define SKEIN_NODE_UTIL_VERSION_H_

namespace skein::node {

inline constexpr char kSkeinVersion[] = "0.3.0";
// The abbreviated git commit of this build, or zeros if it is unknown, and whether the checkout had uncommitted
// changes.
const char* BuildCommit();
bool BuildIsDirty();

// The Redis whose commands, replies and file formats are spoken: clients choose features by it (HELLO, INFO
// redis_version).
inline constexpr char kRedisVersion[] = "7.2.4";
inline constexpr int kRedisVersionNumber = 0x070204;

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_VERSION_H_

// Unique IDs, such as run IDs and the names of migrations.
#ifndef SKEIN_NODE_UTIL_RANDOM_ID_H_
#define SKEIN_NODE_UTIL_RANDOM_ID_H_

#include <sys/random.h>

#include <string>

#include "absl/strings/escaping.h"
#include "glog/logging.h"

namespace skein::node {

// 40 hexadecimal digits.
inline std::string RandomId() {
  std::string bytes(20, '\0');
  PCHECK(getrandom(bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
  return absl::BytesToHexString(bytes);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_RANDOM_ID_H_

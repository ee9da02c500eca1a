#include "node/util/version.h"

#include "node/util/build_info.inc"

namespace skein::node {

const char* BuildCommit() { return SKEIN_COMMIT; }

bool BuildIsDirty() { return SKEIN_DIRTY != 0; }

}  // namespace skein::node

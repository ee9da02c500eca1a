#include "node/util/version.h"

// The build defines these. Tools that compile this file directly do not.
#ifndef SKEIN_COMMIT
#define SKEIN_COMMIT "00000000"
#define SKEIN_DIRTY 0
#endif

namespace skein::node {

const char* BuildCommit() { return SKEIN_COMMIT; }

bool BuildIsDirty() { return SKEIN_DIRTY != 0; }

}  // namespace skein::node

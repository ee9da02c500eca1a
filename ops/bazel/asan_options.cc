#include "absl/base/config.h"

// Abseil's headers poison the free slots of a hash table. In newer releases, the code that unpoisons them is in the
// packaged library, which is not instrumented.
#if ABSL_LTS_RELEASE_VERSION > 20220623
extern "C" const char* __asan_default_options() { return "allow_user_poisoning=0"; }
#endif

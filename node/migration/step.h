// SKEIN_STEP returns from the enclosing function if a status is not OK.
#ifndef SKEIN_NODE_MIGRATION_STEP_H_
#define SKEIN_NODE_MIGRATION_STEP_H_

#include "absl/status/status.h"

#define SKEIN_STEP(expression) \
  if (absl::Status failure = (expression); !failure.ok()) return failure

#endif  // SKEIN_NODE_MIGRATION_STEP_H_

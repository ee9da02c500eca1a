// Early returns for absl::Status and absl::StatusOr, which Debian's Abseil does not provide.
#ifndef SKEIN_OPS_ADMIN_BASE_STATUS_MACROS_H_
#define SKEIN_OPS_ADMIN_BASE_STATUS_MACROS_H_

#include <utility>

#include "absl/status/status.h"

#define RETURN_IF_ERROR(expression)                                         \
  do {                                                                      \
    if (absl::Status result_ = (expression); !result_.ok()) return result_; \
  } while (false)

// ASSIGN_OR_RETURN(const Reply reply, connection->Call({"PING"}));
#define ASSIGN_OR_RETURN(target, ...) SKEIN_ASSIGN_OR_RETURN(SKEIN_PASTE(result_, __LINE__), target, __VA_ARGS__)

#define SKEIN_PASTE_EXPANDED(a, b) a##b
#define SKEIN_PASTE(a, b) SKEIN_PASTE_EXPANDED(a, b)
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are declarations.
#define SKEIN_ASSIGN_OR_RETURN(result, target, ...) \
  auto result = (__VA_ARGS__);                      \
  if (!result.ok()) return result.status();         \
  target = *std::move(result)
// NOLINTEND(bugprone-macro-parentheses)

#endif  // SKEIN_OPS_ADMIN_BASE_STATUS_MACROS_H_

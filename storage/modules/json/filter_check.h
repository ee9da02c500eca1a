// Finds the mistakes in a path's filters that do not depend on a document. Any thread.
#ifndef SKEIN_STORAGE_MODULES_JSON_FILTER_CHECK_H_
#define SKEIN_STORAGE_MODULES_JSON_FILTER_CHECK_H_

#include <string>

#include "storage/modules/json/path.h"

namespace skein::storage::json {

// Returns the error message, or nothing. Every path from a client must pass this. It is not part of parsing, because
// commands that are replayed from Redis and stored index definitions may have such mistakes.
std::string CheckFilters(const Path& path);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_FILTER_CHECK_H_

// Error replies as the log may show them under hide-user-data-from-log.
#ifndef SKEIN_NODE_RESP_ERROR_FOR_LOG_H_
#define SKEIN_NODE_RESP_ERROR_FOR_LOG_H_

#include <string>
#include <string_view>

#include "storage/base/user_data.h"

namespace skein::node {

// A command's error can repeat any argument, so only its code is safe.
inline std::string CommandErrorForLog(std::string_view error) {
  if (!storage::UserDataHidden()) return std::string(error);
  return std::string(error.substr(0, error.find(' '))) + " " + storage::kRedactedUserData;
}

// An error of RequestParser can end with the unexpected byte.
inline std::string_view ProtocolErrorForLog(std::string_view error) {
  return storage::UserDataHidden() ? error.substr(0, error.find(", got ")) : error;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_RESP_ERROR_FOR_LOG_H_

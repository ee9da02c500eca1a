// Classifies the error responses of object stores and token services. Every decision to retry after an error response
// is based on this classification.
#ifndef SKEIN_OPS_ADMIN_STORE_STORE_ERRORS_H_
#define SKEIN_OPS_ADMIN_STORE_STORE_ERRORS_H_

#include <cstdint>
#include <string_view>

#include "ops/admin/http/client.h"

namespace skein::admin {

enum class StoreError : uint8_t {
  kTemporary,        // The service is overloaded or failing, or the request was damaged or delayed on its way.
  kExpiredKeys,      // The request may succeed with renewed credentials.
  kFull,             // The store or the bucket's quota has no room.
  kMissing,          // The object or upload does not exist.
  kConditionFailed,  // If-Match or If-None-Match does not hold.
  kWrongPlace,       // The bucket, region or endpoint is wrong.
  kRefused,          // Anything else, such as a missing permission.
};

// `code` is the error code in the response's body, or empty.
StoreError StoreErrorOf(const HttpResponse& response, std::string_view code);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_STORE_ERRORS_H_

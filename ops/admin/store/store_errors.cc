#include "ops/admin/store/store_errors.h"

namespace skein::admin {
namespace {

struct StoreErrorRow {
  std::string_view code;
  StoreError error;
};

// tests/e2e/backups/test_follow_stores.py sends each temporary code to the tool.
constexpr StoreErrorRow kStoreErrors[] = {
    {"BadDigest", StoreError::kTemporary},
    {"BandwidthLimitExceeded", StoreError::kTemporary},
    {"ConditionalRequestConflict", StoreError::kTemporary},
    {"IncompleteBody", StoreError::kTemporary},
    {"InternalError", StoreError::kTemporary},
    {"KMS.ThrottlingException", StoreError::kTemporary},
    {"OperationAborted", StoreError::kTemporary},
    {"PriorRequestNotComplete", StoreError::kTemporary},
    {"RequestExpired", StoreError::kTemporary},
    {"RequestLimitExceeded", StoreError::kTemporary},
    {"RequestThrottled", StoreError::kTemporary},
    {"RequestThrottledException", StoreError::kTemporary},
    {"RequestTimeTooSkewed", StoreError::kTemporary},
    {"RequestTimeout", StoreError::kTemporary},
    {"RequestTimeoutException", StoreError::kTemporary},
    {"ServiceUnavailable", StoreError::kTemporary},
    {"SlowDown", StoreError::kTemporary},
    {"ThrottledException", StoreError::kTemporary},
    {"Throttling", StoreError::kTemporary},
    {"ThrottlingException", StoreError::kTemporary},
    {"TooManyRequests", StoreError::kTemporary},
    {"TooManyRequestsException", StoreError::kTemporary},
    {"XAmzContentSHA256Mismatch", StoreError::kTemporary},
    // The next three come from a token service, while the token file is rotated or its issuer cannot be reached.
    {"ExpiredTokenException", StoreError::kTemporary},
    {"IDPCommunicationError", StoreError::kTemporary},
    {"InvalidIdentityToken", StoreError::kTemporary},
    {"ExpiredToken", StoreError::kExpiredKeys},
    {"TokenRefreshRequired", StoreError::kExpiredKeys},
    {"QuotaExceeded", StoreError::kFull},
    {"XMinioAdminBucketQuotaExceeded", StoreError::kFull},
    {"XMinioStorageFull", StoreError::kFull},
    {"NoSuchKey", StoreError::kMissing},
    {"NoSuchUpload", StoreError::kMissing},
    {"AuthorizationHeaderMalformed", StoreError::kWrongPlace},
    {"NoSuchBucket", StoreError::kWrongPlace},
};

}  // namespace

StoreError StoreErrorOf(const HttpResponse& response, std::string_view code) {
  for (const StoreErrorRow& row : kStoreErrors) {
    if (row.code == code) return row.error;
  }
  if (response.status == 507) return StoreError::kFull;
  // A request that takes long can fail after the status 200 has been sent.
  if (response.ok() || response.temporary() || (response.status == 409 && code.empty())) return StoreError::kTemporary;
  if (response.status == 412) return StoreError::kConditionFailed;
  return response.status / 100 == 3 ? StoreError::kWrongPlace : StoreError::kRefused;
}

}  // namespace skein::admin

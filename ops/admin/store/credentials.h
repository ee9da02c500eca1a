// The keys that sign S3 requests: fixed ones, or the temporary keys of a role, which are renewed.
#ifndef SKEIN_OPS_ADMIN_STORE_CREDENTIALS_H_
#define SKEIN_OPS_ADMIN_STORE_CREDENTIALS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "ops/admin/base/output.h"
#include "ops/admin/store/aws_profile.h"
#include "storage/base/mutex.h"
#include "storage/base/types.h"

namespace skein::admin {

struct Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token = {};
  storage::UnixMillis expires_at = INT64_MAX;
};

// Where the keys come from.
struct CredentialSource {
  enum class Kind : uint8_t { kFixed, kWebIdentity, kContainer };
  Kind kind = Kind::kFixed;
  Credentials fixed = {};
  std::string url = {};         // of the service that issues temporary keys
  std::string token_file = {};  // what proves the identity to it; read for each request, because it is rotated
  std::string token = {};       // kContainer: the same, if there is no file
  std::string role_arn = {};    // kWebIdentity
  std::string session_name = {};

  // The first that is configured: keys in variables, keys in the profile, a web identity, a container's endpoint. Never
  // uses the network.
  static absl::StatusOr<CredentialSource> Choose(const Variables& variable, AwsProfile profile,
                                                 const std::string& region);
};

// The responses of the two services. Unavailable if they are incomplete. Errors never quote them.
absl::StatusOr<Credentials> ParseWebIdentityResponse(std::string_view xml);
absl::StatusOr<Credentials> ParseContainerResponse(std::string_view json);

// May be used on any thread.
class CredentialCache {
 public:
  // `output` outlives this object.
  CredentialCache(CredentialSource source, std::string ca_file, Output* output)
      : source_(std::move(source)), ca_file_(std::move(ca_file)), output_(output) {}

  // Renews temporary keys before they expire. If that fails, it returns them for as long as they are valid. Unavailable
  // if another attempt may succeed.
  absl::StatusOr<Credentials> Get();
  // Forgets keys that the store has rejected as expired. False if they cannot be renewed.
  bool Reject(const Credentials& expired);

 private:
  absl::StatusOr<Credentials> Fetch() const;

  const CredentialSource source_;
  const std::string ca_file_;
  Output* const output_;
  storage::Mutex mutex_;  // held during a renewal, so that threads share one
  Credentials current_ ABSL_GUARDED_BY(mutex_);
  storage::UnixMillis renew_at_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_CREDENTIALS_H_

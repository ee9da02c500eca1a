// The address of a bucket and the credentials for it, from the variables and files that the AWS tools use.
#ifndef SKEIN_OPS_ADMIN_STORE_S3_SETTINGS_H_
#define SKEIN_OPS_ADMIN_STORE_S3_SETTINGS_H_

#include <functional>
#include <string>

#include "absl/status/statusor.h"

namespace skein::admin {

struct S3Settings {
  std::string bucket;
  std::string scheme;  // "https://" or "http://"
  std::string host;    // with the port, if any
  std::string path;    // of the bucket; empty if its name is part of the host
  std::string region;
  std::string access_key;
  std::string secret_key;
  std::string session_token;
  std::string ca_file;

  // `variable` gives the value of an environment variable, or "". Never uses the network.
  static absl::StatusOr<S3Settings> Read(const std::string& bucket,
                                         const std::function<std::string(const char*)>& variable);
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_S3_SETTINGS_H_

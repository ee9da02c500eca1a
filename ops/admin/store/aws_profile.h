// The variables and files from which the AWS tools take their settings.
#ifndef SKEIN_OPS_ADMIN_STORE_AWS_PROFILE_H_
#define SKEIN_OPS_ADMIN_STORE_AWS_PROFILE_H_

#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::admin {

// Gives the value of an environment variable, or "".
using Variables = std::function<std::string(const char*)>;
// Settings by their names in lower case. One that is indented below "s3 =" is named "s3.NAME".
using AwsProfile = std::map<std::string, std::string>;

// The profile that AWS_PROFILE selects, from the configuration file and the credentials file. Neither need exist.
absl::StatusOr<AwsProfile> ReadAwsProfile(const Variables& variable);

// The sections of such a file by name, such as "default" or "profile shop". Settings before the first are under "".
// Returns InvalidArgument if a line has an invisible character outside its comment, because that would hide a setting.
absl::StatusOr<std::map<std::string, AwsProfile>> ParseAwsFile(std::string_view text);

// The address of a service of Amazon, such as "s3".
std::string AmazonEndpoint(std::string_view service, std::string_view region);

// The first value that is not empty, without surrounding white space and quotes.
std::string FirstSetting(std::initializer_list<std::string_view> values);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_AWS_PROFILE_H_

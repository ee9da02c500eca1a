// Any bytes as a credentials file, a response of a credential service, and a URL.
#include <cstdint>
#include <string_view>

#include "glog/logging.h"
#include "ops/admin/http/client.h"
#include "ops/admin/store/credentials.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace admin = skein::admin;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  using Sections = std::map<std::string, admin::AwsProfile>;
  for (const auto& [section, settings] : admin::ParseAwsFile(bytes).value_or(Sections())) {
    for (const auto& [name, value] : settings) CHECK(!value.empty() && value.find('\n') == std::string::npos);
  }
  for (const auto& keys : {admin::ParseWebIdentityResponse(bytes), admin::ParseContainerResponse(bytes)}) {
    CHECK(!keys.ok() || (!keys->access_key.empty() && !keys->secret_key.empty()));
  }
  if (const auto url = admin::HttpUrl::Parse(bytes)) {
    CHECK(bytes.starts_with(url->scheme) && url->host.starts_with(url->host_name) && url->path.starts_with('/'));
  }
  return 0;
}

// The input is a request of the console, a zero byte, and a member's replies. The response must not depend on how the
// replies to the commands are divided into reads.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "node/http/data_query.h"

namespace {

// Returns an empty string if the query fails or is incomplete.
std::string ResponseTo(std::string_view request, std::string_view replies, size_t read_size) {
  const skein::node::ConsoleUser user{"app", "secret", [](uint32_t, auto argv) { return argv.back() != "hidden"; },
                                      [](uint32_t, std::string_view key) { return key != "hidden"; }};
  auto query = skein::node::DataQuery::Parse(request, /*db=*/0, /*offset=*/3, user);
  if (!query.ok() || !query->OnInput("+OK\r\n").ok()) return "";
  for (size_t at = 0; at < replies.size() && query->response().empty(); at += read_size) {
    if (!query->OnInput(replies.substr(at, read_size)).ok()) return "";
  }
  return query->response();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t separator = input.find('\0');
  const std::string_view request = input.substr(0, separator), replies = input.substr(separator + 1);
  const std::string response = ResponseTo(request, replies, size);
  if (!response.empty() && response != ResponseTo(request, replies, 1)) std::abort();
  return 0;
}

#include "bus/runtime/seeds.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/numbers.h"
#include "bus/state/announced.h"
#include "bus/state/limits.h"

namespace skein::bus {
namespace {

// What is wrong with a host; null: nothing.
const char* FaultOf(const std::string& host) {
  if (host.find(':') != std::string::npos) {
    in6_addr any;
    if (inet_pton(AF_INET6, host.c_str(), &any) == 1) return nullptr;
    return host.find('%') == std::string::npos
               ? "is not host[:bus-port]"
               : "has a '%': an IPv6 zone is valid on one machine only, but addresses are shared with other nodes";
  }
  if (host.size() > kMaxHostName) return "is longer than a host name can be";
  return host.empty() || !HostnameFault(host).empty() ? "is not host[:bus-port]" : nullptr;
}

}  // namespace

absl::StatusOr<std::vector<Seed>> ParseSeeds(const std::vector<std::string>& words, uint16_t default_port) {
  std::string all;
  for (const std::string& word : words) all += word + " ";
  std::vector<Seed> seeds;
  for (size_t at = 0; (at = all.find_first_not_of(", \t", at)) != std::string::npos;) {
    const size_t end = all.find_first_of(", \t", at);
    const std::string word = all.substr(at, end - at);
    at = end;
    const auto wrong = [&](const char* what) { return absl::InvalidArgumentError("'" + word + "' " + what); };
    std::string host = word, port;
    if (word.starts_with('[')) {
      const size_t close = word.find(']');
      if (close == std::string::npos) return wrong("lacks a ']'");
      host = word.substr(1, close - 1);
      port = word.substr(close + 1);
      if (!port.empty() && !port.starts_with(':')) host.clear();
    } else if (std::count(word.begin(), word.end(), ':') == 1) {  // more of them: an IPv6 address
      host = word.substr(0, word.find(':'));
      port = word.substr(word.find(':'));
    }
    if (const char* fault = FaultOf(host)) return wrong(fault);
    uint32_t number = default_port;
    const bool good = port.empty() || (absl::SimpleAtoi(port.substr(1), &number) && number > 0 && number <= 65535);
    if (!good) return wrong("has no valid bus port after its colon");
    Seed seed{std::move(host), static_cast<uint16_t>(number)};
    if (std::find(seeds.begin(), seeds.end(), seed) == seeds.end()) seeds.push_back(std::move(seed));
    if (seeds.size() > kMaxSeeds) return absl::InvalidArgumentError("more than 64 seeds");
  }
  return seeds;
}

}  // namespace skein::bus

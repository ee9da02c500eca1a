#include "bus/state/announced.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bus/state/limits.h"
#include "storage/base/utf8.h"

namespace skein::bus {
namespace {

constexpr size_t kShown = 64;  // of a wrong value, in a message

bool IsWord(char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

std::string TooLong(std::string_view name) {
  return absl::StrCat("has ", name.size(), " bytes, and at most ", kMaxHostName, " are allowed");
}

// The first character that may not be there, as a person sees it.
std::string Unwanted(std::string_view name, size_t at) {
  if (name[at] == ' ') return "a blank";
  const size_t length = std::max<size_t>(1, storage::Utf8Length(name.substr(at)));
  return absl::StrCat("'", absl::Utf8SafeCEscape(std::string(name.substr(at, length))), "'");
}

absl::Status Wrong(const char* directive, const std::string& value, const std::string& fault) {
  return absl::InvalidArgumentError(absl::StrCat("'", directive, " ", absl::Utf8SafeCEscape(value.substr(0, kShown)),
                                                 value.size() > kShown ? "..." : "", "' ", fault));
}

bool IsEmptyOrOfFamily(const std::string& ip, int family) {
  in6_addr parsed;
  return ip.empty() || (PlausibleIp(ip, false) && inet_pton(family, ip.c_str(), &parsed) == 1);
}

bool IsNumeric(const std::string& ip) {
  in6_addr any;
  return inet_pton(AF_INET, ip.c_str(), &any) == 1 || inet_pton(AF_INET6, ip.c_str(), &any) == 1;
}

}  // namespace

bool MeansAnyAddress(const std::string& ip) {
  in6_addr found;
  if (inet_pton(AF_INET, ip.c_str(), &found) == 1) return found.s6_addr32[0] == 0;
  return inet_pton(AF_INET6, ip.c_str(), &found) == 1 && IN6_IS_ADDR_UNSPECIFIED(&found);
}

bool PlausibleIp(std::string_view ip, bool allow_empty) {
  if (ip.empty()) return allow_empty;
  if (ip.size() > kMaxIpText) return false;
  bool separator = false;
  for (char c : ip) {
    bool hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
    separator |= c == '.' || c == ':';
    if (!hex && c != '.' && c != ':') return false;
  }
  return separator;
}

std::string HostnameFault(std::string_view name) {
  if (name.size() > kMaxHostName) return TooLong(name);
  for (size_t i = 0; i < name.size(); ++i) {
    if (!IsWord(name[i]) && name[i] != '.' && name[i] != '-' && name[i] != '_') {
      return absl::StrCat("has ", Unwanted(name, i), ": a host name consists of letters, digits, '.', '-' and '_'",
                          name[i] == ':' ? ", and ports are set by separate directives" : "");
    }
  }
  return "";
}

std::string NodeNameFault(std::string_view name) {
  if (name.size() > kMaxHostName) return TooLong(name);
  for (size_t i = 0; i < name.size(); ++i) {
    const char c = name[i];
    if (c <= ' ' || c >= 0x7f || c == ',' || c == '"' || c == '\\') {
      return absl::StrCat("has ", Unwanted(name, i),
                          ": use only printable ASCII characters other than spaces, ',', '\"' and '\\'");
    }
  }
  return "";
}

std::string ZoneFault(std::string_view zone) {
  if (zone.size() > kMaxHostName) return TooLong(zone);
  for (size_t i = 0; i < zone.size(); ++i) {
    if (zone[i] < ' ' || zone[i] >= 0x7f) {
      return absl::StrCat("has ", Unwanted(zone, i), ": use only printable ASCII characters");
    }
  }
  return "";
}

absl::Status CheckAnnounced(const AnnounceCommand& announced) {
  if (!announced.ip.empty() && !(PlausibleIp(announced.ip, false) && IsNumeric(announced.ip))) {
    return Wrong(
        "cluster-announce-ip", announced.ip,
        announced.ip.find('%') != std::string::npos
            ? "is not a numeric address that other nodes can use: the zone after '%' is valid only on this machine"
            : "is not a numeric address (use cluster-announce-hostname for a name)");
  }
  if (MeansAnyAddress(announced.ip)) {
    return Wrong("cluster-announce-ip", announced.ip,
                 "is a wildcard address, which other nodes cannot connect to: specify a reachable address, or leave it "
                 "unset to have it detected");
  }
  if (!IsEmptyOrOfFamily(announced.client.ipv4, AF_INET))
    return Wrong("cluster-announce-client-ipv4", announced.client.ipv4, "is not an IPv4 address");
  if (!IsEmptyOrOfFamily(announced.client.ipv6, AF_INET6))
    return Wrong("cluster-announce-client-ipv6", announced.client.ipv6, "is not an IPv6 address");
  if (const std::string fault = HostnameFault(announced.hostname); !fault.empty()) {
    return Wrong("cluster-announce-hostname", announced.hostname, fault);
  }
  if (const std::string fault = NodeNameFault(announced.name); !fault.empty()) {
    return Wrong("cluster-announce-human-nodename", announced.name, fault);
  }
  if (const std::string fault = ZoneFault(announced.availability_zone); !fault.empty()) {
    return Wrong("availability-zone", announced.availability_zone, fault);
  }
  if (const std::string fault = ZoneFault(announced.machine); !fault.empty()) {
    return Wrong("cluster-announce-machine", announced.machine, fault);
  }
  return absl::OkStatus();
}

}  // namespace skein::bus

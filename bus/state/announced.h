// Validates the address, hostname, node name and zone that a node announces. The same checks apply to peers, the state
// file and user input.
#ifndef SKEIN_BUS_STATE_ANNOUNCED_H_
#define SKEIN_BUS_STATE_ANNOUNCED_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "bus/api/command.h"

namespace skein::bus {

// True for "" only if `allow_empty`; else text that could be an IPv4 or IPv6 address.
bool PlausibleIp(std::string_view ip, bool allow_empty);
// 0.0.0.0 and ::, however they are written.
bool MeansAnyAddress(const std::string& ip);
// Why a hostname is invalid, as the end of a sentence about it; empty if it is valid. An empty hostname is valid.
std::string HostnameFault(std::string_view name);
// The same for cluster-announce-human-nodename, which must be printable and contain no space or separator of CLUSTER
// NODES.
std::string NodeNameFault(std::string_view name);
// The same of a zone or machine: any printable ASCII text, because clouds and operators name them differently.
std::string ZoneFault(std::string_view zone);

// Whether peers would accept every field. InvalidArgument names the directive, its value and the error.
absl::Status CheckAnnounced(const AnnounceCommand& announced);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_ANNOUNCED_H_

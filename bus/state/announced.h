// What a node says of itself in texts: its address, its host name, its name for people, its zone. One check for all who
// handle them: the engine, of what comes from peers and from the state file, and whoever takes them from a person.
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
// What is wrong with a host name, as the end of a sentence that names it; empty: nothing. "" is none, and fine.
std::string HostnameFault(std::string_view name);
// The same of a name for people (cluster-announce-human-nodename): printable, without blanks and what CLUSTER NODES
// separates by.
std::string NodeNameFault(std::string_view name);
// The same of a zone or machine: any printable ASCII text, because clouds and operators name them differently.
std::string ZoneFault(std::string_view zone);

// Whether peers would take all of it. InvalidArgument names the directive, its value and what is wrong.
absl::Status CheckAnnounced(const AnnounceCommand& announced);

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_ANNOUNCED_H_

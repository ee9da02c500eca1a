// Socket addresses in words, as CLIENT LIST shows them.
#ifndef SKEIN_NODE_UTIL_ADDRESS_H_
#define SKEIN_NODE_UTIL_ADDRESS_H_

#include <sys/socket.h>

#include <string>

namespace skein::node {

// "192.0.2.7:6379", "[2001:db8::7]:6379" or "/run/skein.sock:0"; "?:0" for any other family. Does not resolve names.
std::string AddressText(const sockaddr_storage& address);

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_ADDRESS_H_

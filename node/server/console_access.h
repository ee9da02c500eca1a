// Who may open the console, according to the ACL users and the configuration. Any thread.
#ifndef SKEIN_NODE_SERVER_CONSOLE_ACCESS_H_
#define SKEIN_NODE_SERVER_CONSOLE_ACCESS_H_

#include "node/acl/access_control.h"
#include "node/config/config.h"
#include "node/http/console.h"

namespace skein::node {

// `acl` must outlive the result.
ConsoleAccess ConsoleAccessOf(AccessControl* acl, const Config& config);

// Whether a node that offers TLS to its clients still asks for passwords on http-port.
bool ExposesPasswords(const AccessControl& acl, const Config& config);

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_CONSOLE_ACCESS_H_

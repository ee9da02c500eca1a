// The passwords by which a node that is not a member yet shows that an administrator has set it up.
#ifndef SKEIN_BUS_TRUST_ADMINISTRATOR_PASSWORDS_H_
#define SKEIN_BUS_TRUST_ADMINISTRATOR_PASSWORDS_H_

#include <cstddef>
#include <memory>

#include "bus/trust/trust.h"

namespace skein::bus {

struct AdministratorPasswords {
  // Some administrator needs no password, so there is nothing to protect.
  bool open = false;
  // The password hashes that this node can prove, or null.
  SecretsPtr hashes;
  // The first `accepted` of them admit other nodes. The rest have been revoked since this node started, but a new node
  // with an older configuration file still asks for them.
  size_t accepted = 0;
};
using AdministratorPasswordsPtr = std::shared_ptr<const AdministratorPasswords>;

}  // namespace skein::bus

#endif  // SKEIN_BUS_TRUST_ADMINISTRATOR_PASSWORDS_H_

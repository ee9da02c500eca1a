// How a connection has logged in, so that the login can be checked again (AccessControl::Revokes).
#ifndef SKEIN_NODE_API_LOGIN_H_
#define SKEIN_NODE_API_LOGIN_H_

#include <array>
#include <cstdint>

namespace skein::node {

struct Login {
  enum class Kind : uint8_t {
    kNone,        // there has been no login, or it does not depend on the user's rules
    kNoPassword,  // the user needed none, and none was given
    kPassword,
    kVouched,  // by a client certificate, or by the node whose proxy-port the client uses
  };

  Kind kind = Kind::kNone;
  uint64_t user_version = 0;                    // User::version at the time of the login
  std::array<unsigned char, 32> password = {};  // the SHA-256 of the password
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_LOGIN_H_

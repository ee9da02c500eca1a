#include "bus/runtime/port_checker.h"

#include <cerrno>
#include <utility>

namespace skein::bus {

void PortChecker::Begin(const CheckPortEffect& check, const std::string& source, int64_t now_ms) {
  int error = 0;
  Fd fd = ConnectBriefly(check.ip, check.port, &error, source);
  checks_.push_back({check.id, now_ms + check.timeout_ms, std::move(fd), error});
}

std::vector<PortCheckedEvent> PortChecker::Poll(int64_t now_ms) {
  std::vector<PortCheckedEvent> ended;
  std::erase_if(checks_, [&](const Check& check) {
    const int result = check.fd ? ConnectResult(check.fd.get()) : check.error;
    if (result == -EINPROGRESS && now_ms < check.deadline_ms) return false;
    // A shortage on this node says nothing about the other.
    const bool shortage =
        result == -EMFILE || result == -ENFILE || result == -ENOBUFS || result == -ENOMEM || result == -EADDRNOTAVAIL;
    // A server that has too many clients accepts the connection and resets it.
    ended.push_back({check.id, result == 0 || result == -ECONNRESET || result == -EPIPE || shortage});
    return true;
  });
  return ended;
}

}  // namespace skein::bus

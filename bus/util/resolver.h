// Resolves host names on a thread of its own, one after another: the system's resolver may take long, and neither the
// bus, nor a loop, nor the end of the process must wait for it.
#ifndef SKEIN_BUS_UTIL_RESOLVER_H_
#define SKEIN_BUS_UTIL_RESOLVER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace skein::bus {

// What a name leads to at this moment.
struct Resolved {
  std::vector<std::string> ips;  // numeric, in the order in which they are to be tried
  std::string error;             // why there is none, for people
};

// May block.
using ResolveFunction = std::function<Resolved(const std::string& host)>;

// getaddrinfo: addresses of both families, at most Resolver::kMaxAddresses.
Resolved SystemResolve(const std::string& host);

class Resolver {
 public:
  static constexpr size_t kMaxQueued = 64;
  static constexpr size_t kMaxAddresses = 256;

  // `done` runs on the resolver's thread, once for each accepted Resolve, until Stop.
  using Done = std::function<void(uint64_t id, Resolved found)>;
  Resolver(ResolveFunction resolve, Done done);
  ~Resolver();

  // The thread is started by the first call. Fails if it cannot be started, if too many names wait, and after Stop.
  absl::Status Resolve(uint64_t id, std::string host);
  // No `done` begins after this has returned, and none is running. What the system's resolver is busy with is not
  // waited for: its thread ends by itself when that returns. Idempotent.
  void Stop();

 private:
  struct State;
  static void Run(const std::shared_ptr<State>& state);
  std::shared_ptr<State> state_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_UTIL_RESOLVER_H_

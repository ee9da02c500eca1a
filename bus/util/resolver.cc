#include "bus/util/resolver.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <mutex>
#include <utility>

#include "storage/base/thread.h"

namespace skein::bus {

Resolved SystemResolve(const std::string& host) {
  // Without AI_ADDRCONFIG, which hides addresses of the loopback: who dials finds out what can be reached.
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const int error = getaddrinfo(host.c_str(), nullptr, &hints, &list);
  if (error != 0) return {{}, error == EAI_SYSTEM ? std::strerror(errno) : gai_strerror(error)};
  Resolved found;
  for (const addrinfo* a = list; a != nullptr && found.ips.size() < Resolver::kMaxAddresses; a = a->ai_next) {
    char text[NI_MAXHOST];
    if (a->ai_family != AF_INET && a->ai_family != AF_INET6) continue;
    // With the interface behind an address that is valid on one link only.
    if (getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) != 0) continue;
    if (std::find(found.ips.begin(), found.ips.end(), text) == found.ips.end()) found.ips.emplace_back(text);
  }
  freeaddrinfo(list);
  if (found.ips.empty()) found.error = "it has no address";
  return found;
}

// Shared with the thread, which may outlive the Resolver.
struct Resolver::State {
  ResolveFunction resolve;
  Done done;
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<std::pair<uint64_t, std::string>> queue;
  bool started = false, stop = false, answering = false;
};

Resolver::Resolver(ResolveFunction resolve, Done done) : state_(std::make_shared<State>()) {
  state_->resolve = std::move(resolve);
  state_->done = std::move(done);
}

Resolver::~Resolver() { Stop(); }

absl::Status Resolver::Resolve(uint64_t id, std::string host) {
  std::lock_guard lock(state_->mutex);
  if (state_->stop) return absl::CancelledError("the node is stopping");
  if (state_->queue.size() >= kMaxQueued) return absl::UnavailableError("too many DNS lookups are in progress");
  if (!state_->started) {
    storage::Thread thread;
    if (absl::Status status = thread.Start("resolve", [state = state_] { Run(state); }); !status.ok()) return status;
    thread.Detach();
    state_->started = true;
  }
  state_->queue.emplace_back(id, std::move(host));
  state_->changed.notify_all();
  return absl::OkStatus();
}

void Resolver::Stop() {
  std::unique_lock lock(state_->mutex);
  state_->stop = true;
  state_->queue.clear();
  state_->changed.notify_all();
  state_->changed.wait(lock, [this] { return !state_->answering; });
}

void Resolver::Run(const std::shared_ptr<State>& state) {
  std::unique_lock lock(state->mutex);
  for (;;) {
    state->changed.wait(lock, [&] { return state->stop || !state->queue.empty(); });
    if (state->stop) return;
    auto [id, host] = std::move(state->queue.front());
    state->queue.pop_front();
    lock.unlock();
    Resolved found = state->resolve(host);
    if (found.ips.size() > kMaxAddresses) found.ips.resize(kMaxAddresses);
    lock.lock();
    if (state->stop) return;
    state->answering = true;
    lock.unlock();
    state->done(id, std::move(found));
    lock.lock();
    state->answering = false;
    state->changed.notify_all();
  }
}

}  // namespace skein::bus

// Nodes that run only the catalog protocol, on a network in memory. Without the engines of tests/sim, large clusters
// are cheap, and no failure is ever detected: all members always count as reachable.
#ifndef SKEIN_BUS_CATALOG_NETWORK_TESTING_H_
#define SKEIN_BUS_CATALOG_NETWORK_TESTING_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bus/catalog/host_testing.h"
#include "bus/catalog/protocol.h"

namespace skein::bus::catalog {

class MemoryNetwork {
 public:
  struct Member {
    MemoryHost host;
    std::optional<Protocol> protocol;
    bool frozen = false;
    std::multimap<int64_t, std::pair<int, std::string>> inbox;  // senders and messages, by their time of arrival
    int64_t tick_ms = 0;
  };

  // The nodes start from one saved state, in which all of them vote. Their IDs are in the order of their numbers.
  explicit MemoryNetwork(int nodes, uint64_t seed = 1) : random(seed), members_(nodes) {
    Saved saved;
    saved.cluster = "cluster";
    saved.promised = saved.state.version = {1, 1};
    for (int n = 0; n < nodes; ++n) saved.state.voters[Id(n)] = n + 1;
    for (int n = 0; n < nodes; ++n) {
      saved.token = n + 1;
      at(n).host.disk = {saved.Whole()};
      at(n).host.clock = [this] { return now; };
      at(n).host.send = [this, n](const std::string& to, const std::string& text) { Carry(n, std::stoi(to), text); };
      Restart(n);
    }
  }

  void Restart(int n) {
    std::vector<std::string> ids;
    ids.reserve(size());
    for (int i = 0; i < size(); ++i) ids.push_back(Id((n + i) % size()));
    Topology topology = TopologyOf(ids);
    for (int i = 0; i < size(); ++i) {
      topology.nodes[i].slot_count = 1;
    }
    Saved saved = at(n).host.Load();
    at(n).host.entries = saved.state.entries;
    at(n).protocol.emplace(std::move(saved), topology, random.Next(), &at(n).host);
  }

  bool RunUntil(int64_t ms, const std::function<bool()>& done) {
    for (const int64_t end = now + ms; now < end && !done();) {
      now += Protocol::kBusyTickMs;
      for (Member& member : members_) Step(&member);
    }
    return done();
  }
  void Run(int64_t ms) {
    RunUntil(ms, [] { return false; });
  }

  int size() const { return static_cast<int>(members_.size()); }
  Member& at(int n) { return members_[n]; }
  const State& state(int n) { return at(n).protocol->saved().state; }
  static std::string Id(int n) { return std::string(40 - std::to_string(n).size(), '0') + std::to_string(n); }

  Random random;
  int64_t now = 0;
  size_t messages = 0, bytes = 0;
  std::function<bool(int from, int to)> drops;
  int64_t latency_ms = 0;
  bool unreliable = false;  // messages are lost, repeated, and delayed by up to several seconds

 private:
  void Carry(int from, int to, const std::string& text) {
    ++messages;
    bytes += text.size();
    if (drops && drops(from, to)) return;
    for (uint64_t copies = unreliable && random.Below(10) == 0 ? random.Below(3) : 1; copies != 0; --copies) {
      const uint64_t delay = unreliable ? random.Below(random.Below(20) == 0 ? 4000 : 20) : 0;
      at(to).inbox.emplace(at(from).host.NowMs() + 1 + latency_ms + static_cast<int64_t>(delay), std::pair(from, text));
    }
  }

  void Step(Member* member) {
    if (member->frozen || member->host.blocked_until_ms > now) return;
    while (!member->inbox.empty() && member->inbox.begin()->first <= now) {
      const auto message = member->inbox.extract(member->inbox.begin());
      member->protocol->Receive(Id(message.mapped().first), message.mapped().second);
      member->tick_ms = now;
    }
    if (now < member->tick_ms) return;
    member->protocol->Tick();
    member->tick_ms = now + Protocol::kTickMs;
  }

  std::deque<Member> members_;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_NETWORK_TESTING_H_

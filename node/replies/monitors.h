// MONITOR. A command is shown by the loop that runs it, when it begins, so the commands of a shard come in the order in
// which they ran. While nobody monitors that costs one load; while somebody does, loops share a lock.
#ifndef SKEIN_NODE_REPLIES_MONITORS_H_
#define SKEIN_NODE_REPLIES_MONITORS_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "node/api/command.h"

namespace skein::node {

class ClientSession;
class LoopImpl;
class NodeImpl;

class Monitors {
 public:
  explicit Monitors(NodeImpl* node) : node_(node) {}

  // ---- Any loop
  bool any() const { return count_.load(std::memory_order_relaxed) != 0; }
  void Show(const CommandSpec& spec, const Caller& caller, Args argv) {
    if (any()) [[unlikely]]
      Tell(spec, caller, argv);
  }

  // ---- The session's loop
  void Set(ClientSession& s, bool monitors);
  // Before it executes something while there are any: other loops need its address.
  void Introduce(ClientSession& s);
  void Forget(ClientSession& s);

 private:
  // The monitors of one loop, and what is on its way to them.
  struct Audience {
    std::vector<uint64_t> clients;
    std::string lines;
    bool overflowed = false;
  };
  void Tell(const CommandSpec& spec, const Caller& caller, Args argv);
  void Deliver(LoopImpl& loop);

  NodeImpl* const node_;
  std::atomic<uint32_t> count_{0};
  std::mutex mutex_;
  std::unordered_map<uint32_t, Audience> audiences_;     // by loop
  std::unordered_map<uint64_t, std::string> addresses_;  // by client
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_MONITORS_H_

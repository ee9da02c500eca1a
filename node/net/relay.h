// The hooks that node/forward attaches to the sessions involved in proxy-port. Called on the session's loop.
#ifndef SKEIN_NODE_NET_RELAY_H_
#define SKEIN_NODE_NET_RELAY_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "node/api/call.h"

namespace skein::node {

// OnSent and OnClose are called while other sessions' output is being sent, so they must not append to the output of
// any session.
class Relay {
 public:
  enum class Kind : uint8_t {
    kClient,   // a client of proxy-port
    kLink,     // a connection between two nodes, which carries frames instead of commands
    kChannel,  // runs one client's commands on the node that owns the keys; it has no socket
  };

  explicit Relay(Kind kind) : kind_(kind) {}
  virtual ~Relay() = default;
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  Kind kind() const { return kind_; }
  // Whether the session is hidden from CLIENT LIST and CLIENT KILL.
  virtual bool hidden() const { return false; }
  virtual bool movable() const { return false; }
  virtual bool owes_replies() const { return false; }
  // The memory that the relay holds for the session. It counts towards maxmemory-clients.
  virtual size_t memory() const { return 0; }
  // The part of memory() that holds the commands of an open transaction.
  virtual size_t queued_memory() const { return 0; }
  // The bytes of replies that are known to be on their way. They count towards client-output-buffer-limit.
  virtual size_t awaited_output() const { return 0; }
  // Whether another session of this node is charged for the commands of this one.
  virtual bool input_is_counted_elsewhere() const { return false; }

  // Called after the session has sent as much output as it could.
  virtual void OnSent() = 0;
  virtual void OnClose() = 0;
  // Called before the session moves to another loop.
  virtual void OnLeave() {}

  // kClient: implements CLIENT UNBLOCK. Returns false if the client is not blocked.
  virtual bool Unblock(bool /*with_error*/) { return false; }
  // kLink: returns the number of input bytes consumed.
  virtual size_t OnInput(std::string_view /*input*/) { return 0; }
  // kChannel: takes up to `size` bytes of the session's unsent output, and returns how many.
  virtual size_t Send(size_t /*size*/) { return 0; }
  // kChannel: whether the link lease allows a command to start. Ask while holding the command's locks. If it does not,
  // park the session with Park::kForward; the relay resumes or closes it.
  virtual bool MayStart() { return true; }
  // kChannel: the time at which that lease ends (CLOCK_MONOTONIC), or null if it needs none.
  virtual std::shared_ptr<const std::atomic<int64_t>> lease_expiry() const { return nullptr; }
  // kChannel: this command has begun to wait.
  virtual void OnBlocked(Args /*argv*/, const Awaited& /*awaited*/) {}
  // kChannel: a command was rejected without running. Its error begins at `start` in the session's output.
  // `unknown` says that this node has no such command.
  virtual void OnRefusal(size_t /*start*/, bool /*unknown*/) {}
  // kChannel: returns the prefix for an error that replaces a command's reply, when the command may be retried on
  // another node.
  virtual std::string_view unconfirmed_mark() const { return ""; }

 private:
  const Kind kind_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_RELAY_H_

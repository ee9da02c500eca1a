// A loop's mailbox: any thread posts, the loop drains in batches.
//
// An intrusive multi-producer queue after Dmitry Vyukov (one exchange a post, no lock), and an eventfd that is written
// once per batch, not once per message. The senders bound what lies in it: every kind of message has a limit of its own
// (admissions of sessions, one outstanding request a session, one topology a version).
#ifndef SKEIN_NODE_RUNTIME_MAILBOX_H_
#define SKEIN_NODE_RUNTIME_MAILBOX_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

namespace skein::node {

enum class MessageKind : uint8_t {
  // Runs with the locks of the loop's home shards, in order with others of this kind. It waits for a long script that
  // runs on the loop or holds one of those locks.
  kControl,
  // The same, but the loop serves its clients while a slow command holds one of the locks, until a kControl message
  // is queued behind this one.
  kBackground,
  // Runs without locks, even in the middle of a script.
  kImmediate,
};

struct Message {
  Message(std::function<void()> run, MessageKind kind) : run(std::move(run)), kind(kind) {}

  const std::function<void()> run;
  const MessageKind kind;
  std::atomic<Message*> next{nullptr};  // the mailbox's
};

class Mailbox {
 public:
  Mailbox();
  // Frees what was never taken.
  ~Mailbox();
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  // ---- Any thread. Allowed as long as the mailbox lives, also when its loop has ended: then nobody takes it.
  void Post(std::unique_ptr<Message> message) {
    Push(std::move(message));
    Wake();
  }
  // Wake must follow.
  void Push(std::unique_ptr<Message> message) { Link(message.release()); }
  void Wake();

  // ---- The loop's thread
  // Becomes readable when somebody has called Wake.
  int fd() const { return fd_; }
  // Before taking: later posts make the descriptor readable again.
  void Acknowledge();
  // The oldest message, or null if there is none (or the next one is not linked in yet: its poster wakes the loop).
  std::unique_ptr<Message> Take();

 private:
  void Link(Message* message);

  int fd_;
  Message stub_{nullptr, MessageKind::kImmediate};
  alignas(64) std::atomic<Message*> head_;  // posters
  std::atomic<bool> signalled_{false};
  alignas(64) Message* tail_;  // the loop
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RUNTIME_MAILBOX_H_

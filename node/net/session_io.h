// Reading from and writing to the sessions of one loop. Loop thread only.
//
// Clients that are readable at the same time share one system call for reading and one for replying. To limit the added
// latency, replies are sent before a potentially slow command, and after kBatchNanos of execution. Sessions with a
// partial command or with large requests are read individually.
#ifndef SKEIN_NODE_NET_SESSION_IO_H_
#define SKEIN_NODE_NET_SESSION_IO_H_

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "node/net/client_session.h"
#include "node/net/connection_handler.h"
#include "node/net/socket_batch.h"
#include "node/net/warm_buffers.h"
#include "node/runtime/event_loop.h"
#include "node/util/fifo.h"

namespace skein::node {

class SessionIo {
 public:
  static constexpr double kBatchNanos = 50'000;

  SessionIo(EventLoop* loop, Connections* connections, ConnectionHandler* handler);
  // Sets up io_uring. Must be called on the loop's thread.
  void OpenRing();

  // Whether anything has been read since the last call.
  bool TakeWorked() { return std::exchange(worked_, false); }

  // ---- Input
  // Makes the descriptor's events match what the session is waiting for.
  void UpdatePoll(ClientSession& s);
  void OnPoll(ClientSession& s, int status, int ready);
  // Reads from this session individually, and executes its commands.
  void Read(ClientSession& s);
  // Reads from the sessions that have become readable in this loop iteration.
  void ServeReadable() {
    if (!readable_.empty()) ReadTogether();
  }
  // Executes the session's buffered input, and sends the replies.
  void Resume(ClientSession& s);
  // Makes the session readable only when `bytes` have arrived or its input has ended.
  void SetLowWater(ClientSession& s, size_t bytes);

  // ---- Output
  // Sends pending output, closes the session if that is due, enforces the output limits, and updates the poll events.
  void Flush(ClientSession& s);
  // Defers Flush to the next FlushAnswered.
  void FlushSoon(ClientSession& s);
  bool has_answered() const { return !answered_.empty(); }
  void FlushAnswered();
  // Defers Flush to the next FlushTouched. Safe in the middle of a command.
  void Touch(ClientSession& s) {
    if (!std::exchange(s.touched, true)) touched_.Push(s.st.id);
  }
  bool has_touched() const { return !touched_.empty(); }
  void FlushTouched();

  // While this object exists, the loop can serve other sessions in the middle of a command of `session`.
  class Suspension {
   public:
    Suspension(SessionIo* io, ClientSession* session);
    ~Suspension();
    Suspension(const Suspension&) = delete;
    Suspension& operator=(const Suspension&) = delete;

   private:
    SessionIo* const io_;
    ClientSession* const session_;
    std::unique_ptr<char[]> read_buffer_;
    const bool together_;
  };
  // During a Suspension, polls and serves sessions in place of the event loop while `go_on` returns true.
  void PollNow(absl::FunctionRef<bool()> go_on);

 private:
  bool ReadsAlone(const ClientSession& s) const;
  void NoteReadable(ClientSession& s);
  void ReadTogether();
  // Executes the remaining input that ReadTogether has read.
  void TakeReads();
  // Replaces what has been received with its plaintext.
  void Decrypt(bus::TlsStream& stream, SocketBatch::Transfer* read);
  // Handles a read that has appended `n` bytes (or returned a negative errno) after the first `have` bytes of `data`.
  // `own` means that `data` is the session's query buffer.
  void TakeInput(ClientSession& s, char* data, size_t have, ssize_t n, bool own);
  void Process(ClientSession& s, char* data, size_t size, bool own);
  // Lets the kernel collect a large argument, which then takes a few reads instead of one for each packet. `have`: the
  // bytes of its command that have been read.
  void AwaitArgument(ClientSession& s, size_t have);

  // Flushes now, unless the end of the iteration or FlushAnswered will do it with fewer system calls.
  void FlushUnlessHeld(ClientSession& s);
  // Returns false if the session has been closed for exceeding its output limit.
  bool KeepsOutputLimit(ClientSession& s);
  // The output to include in a batched send. Empty if there is none, or if it must be sent individually.
  std::string_view BytesToBatch(ClientSession& s);
  void Send(ClientSession& s);
  // Handles the result of sending `offered` bytes: the number sent, or a negative errno.
  void Sent(ClientSession& s, size_t offered, ssize_t result);
  void AfterSend(ClientSession& s);

  EventLoop* const loop_;
  Connections* const connections_;
  ConnectionHandler* const handler_;
  std::unique_ptr<char[]> read_buffer_;
  WarmBuffers warm_buffers_;
  bool worked_ = false;

  SocketBatch sockets_;
  std::unique_ptr<char[]> small_reads_;   // one buffer for each transfer of a batch
  std::vector<ClientSession*> readable_;  // noted in this turn of the event loop
  // The results of the last batched read, and how many of them have been executed.
  SocketBatch::Transfer reads_[SocketBatch::kMaxTransfers];
  ClientSession* read_from_[SocketBatch::kMaxTransfers] = {};
  size_t read_count_ = 0, reads_taken_ = 0;

  std::vector<ClientSession*> answered_;
  bool together_ = false;  // a batch is running, and will end with FlushAnswered
  Fifo<uint64_t> touched_;
  int64_t small_reply_ms_ = 0;  // CLOCK_MONOTONIC, of the last reply that fitted into one slice
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SESSION_IO_H_

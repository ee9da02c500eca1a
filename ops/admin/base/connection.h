// A blocking connection to Skein, Redis or Valkey, over TCP or TLS.
#ifndef SKEIN_OPS_ADMIN_BASE_CONNECTION_H_
#define SKEIN_OPS_ADMIN_BASE_CONNECTION_H_

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/base/access.h"
#include "ops/admin/base/reply.h"
#include "ops/admin/base/server_errors.h"
#include "storage/base/resp_array.h"

struct ssl_st;

namespace skein::admin {

using Words = std::vector<std::string_view>;

// Whether Connection::Open has failed because nothing listens at the address.
bool IsConnectionRefused(const absl::Status& status);

// Used by one thread at a time. Every error message starts with the address. The codes are:
//   Unavailable       cannot connect, the connection broke or timed out, or Call got a temporary error reply
//   Unauthenticated   AUTH was refused, or Call got NOAUTH
//   Aborted           Call got another error reply (see server_errors.h)
//   Internal          the server does not speak RESP
//   Cancelled         see interrupt.h
// An error reply leaves the connection usable. After any other failure it is broken() and must be replaced.
class Connection final : public ReplyReader {
 public:
  // Connects, completes the TLS handshake, authenticates, and checks that it has reached the expected node.
  static absl::StatusOr<std::unique_ptr<Connection>> Open(const Address& address, const Access& access);
  ~Connection() override;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // One command and its reply. Call turns an error reply into a status; Try returns it as a value.
  absl::StatusOr<Reply> Call(const Words& words);
  absl::StatusOr<Reply> Try(const Words& words);
  // The status that Call would return for this reply.
  absl::Status Check(const Reply& reply) const;

  // Pipelining: Queue any number of commands, Flush, then Receive one reply for each. The caller limits queued().
  void Queue(const Words& words) { storage::AppendResp(words, &output_); }
  void QueueRaw(std::string_view bytes) { output_.append(bytes); }
  size_t queued() const { return output_.size(); }
  absl::Status Flush();
  // Like Receive, but Unavailable if the server has refused this connection because it has too many clients.
  absl::StatusOr<Reply> ReceiveUnlessFull();

  // Whether input is available within `wait`, which may be zero. Running out of time is not an error.
  absl::StatusOr<bool> Readable(std::chrono::milliseconds wait);

  void set_timeout(std::chrono::milliseconds timeout) { timeout_ = timeout; }
  const Address& address() const { return address_; }
  bool broken() const { return !failure_.ok(); }

 private:
  Connection(Address address, const Access& access);
  // Like Open, but regardless of Access::awaits_new_nodes.
  static absl::StatusOr<std::unique_ptr<Connection>> Establish(const Address& address, const Access& access);

  absl::StatusOr<size_t> Fill(char* to, size_t room) override;
  absl::Status Malformed(std::string_view why) override;

  absl::Status Connect();
  // Returns whether the far end of the tunnel expects TLS.
  absl::StatusOr<bool> OpenTunnel(const Access& access);
  absl::Status Handshake(const Access& access);
  // Whether the socket became ready for `events` of poll(2) in time.
  absl::StatusOr<bool> Poll(int events, std::chrono::milliseconds wait);
  absl::Status Await(int events);
  // After a read, write or handshake that returned `result` <= 0: waits until it can be repeated, or fails.
  absl::Status AwaitRetry(long result, int events);
  absl::Status Fail(std::string_view why);

  const Address address_;
  const std::string password_hint_;
  std::chrono::milliseconds timeout_;
  int fd_ = -1;
  ssl_st* tls_ = nullptr;
  std::string output_;
  absl::Status failure_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_CONNECTION_H_

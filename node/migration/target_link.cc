#include "node/migration/target_link.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "bus/util/resolver.h"
#include "node/replication/wire/dialer.h"
#include "node/resp/client.h"
#include "node/util/clock.h"
#include "node/util/numbers.h"
#include "storage/base/address_space.h"
#include "storage/base/thread.h"

namespace skein::node {
namespace {

constexpr size_t kMaxReply = size_t{64} << 10;
// Lookups that the system's resolver has not answered yet, in the whole process.
constexpr int kMaxLookups = 64;

// `ready` waits for so many milliseconds at most.
absl::Status WaitInSlices(Patience patience, const std::function<bool(int ms)>& ready) {
  constexpr int64_t kSliceMs = 50;
  const int64_t since = ReadMonoMs();
  for (int64_t left = patience.timeout_ms; left > 0; left = patience.timeout_ms - (ReadMonoMs() - since)) {
    if (patience.cancel->load()) return absl::CancelledError("cancelled");
    if (ready(static_cast<int>(std::min(left, kSliceMs)))) return absl::OkStatus();
  }
  return absl::DeadlineExceededError("no progress for " + std::to_string(patience.timeout_ms) + " ms");
}

absl::Status AwaitReady(int fd, bool writing, Patience patience) {
  pollfd watched{fd, static_cast<int16_t>(writing ? POLLOUT | POLLRDHUP : POLLIN), 0};
  const absl::Status status = WaitInSlices(patience, [&](int ms) { return poll(&watched, 1, ms) > 0; });
  return watched.revents == POLLRDHUP ? absl::UnavailableError(FlowChannel::ErrorText(0)) : status;
}

absl::StatusOr<std::vector<std::string>> AddressesOf(const std::string& host, Patience patience) {
  if (Dialer::IsAddress(host)) return std::vector<std::string>{host};
  // The system's resolver cannot be interrupted. It gets a thread that may outlive the wait.
  static std::atomic<int> lookups{0};
  if (lookups.load() >= kMaxLookups) return absl::ResourceExhaustedError("too many DNS lookups are in progress");
  storage::Thread thread;
  if (absl::Status status = thread.Reserve("migrate-resolve"); !status.ok()) return status;
  ++lookups;
  const auto promise = std::make_shared<std::promise<bus::Resolved>>();
  std::future<bus::Resolved> future = promise->get_future();
  thread.Run([host, promise] {
    promise->set_value(bus::SystemResolve(host));
    --lookups;
  });
  thread.Detach();
  const absl::Status waited = WaitInSlices(
      patience, [&](int ms) { return future.wait_for(std::chrono::milliseconds(ms)) == std::future_status::ready; });
  if (!waited.ok()) return waited;
  bus::Resolved found = future.get();
  if (found.ips.empty()) return absl::NotFoundError("its name cannot be resolved: " + found.error);
  return std::move(found.ips);
}

}  // namespace

absl::StatusOr<TargetLink> TargetLink::Dial(const MigrateTarget& target, Patience patience) {
  int64_t port = 0;
  if (!ParseInt64(target.port, &port) || port < 1 || port > UINT16_MAX) return absl::UnavailableError("no such port");
  const absl::StatusOr<std::vector<std::string>> ips = AddressesOf(target.host, patience);
  if (!ips.ok()) return ips.status();
  absl::Status status;
  for (const std::string& ip : *ips) {
    TargetLink link;
    status = link.Connect(ip, target, patience);
    if (status.ok()) return link;
  }
  return status;
}

absl::Status TargetLink::Connect(const std::string& ip, const MigrateTarget& target, Patience patience) {
  Dialer dialer(target.host, ip, target.port, target.tls);
  if (target.verifies_address) dialer.VerifyAddress();
  while (true) {
    const absl::StatusOr<Dialer::Next> next = dialer.Advance();
    if (!next.ok()) return next.status();
    if (*next == Dialer::Next::kDone) break;
    if (absl::Status status = AwaitReady(dialer.fd(), *next == Dialer::Next::kWritable, patience); !status.ok())
      return status;
  }
  channel_ = dialer.TakeChannel();
  return absl::OkStatus();
}

absl::Status TargetLink::Await(bool writing, Patience patience) const {
  return AwaitReady(channel_->fd(), channel_->tls() != nullptr ? channel_->tls()->wants_write() : writing, patience);
}

absl::Status TargetLink::Write(std::string_view bytes, Patience patience) {
  while (!bytes.empty()) {
    if (patience.cancel->load()) return absl::CancelledError("cancelled");
    const iovec piece{const_cast<char*>(bytes.data()), bytes.size()};
    const ssize_t n = channel_->Write(&piece, 1);
    if (n > 0) {
      bytes.remove_prefix(static_cast<size_t>(n));
      continue;
    }
    if (n != -EAGAIN) return absl::UnavailableError(FlowChannel::ErrorText(n));
    if (absl::Status status = Await(/*writing=*/true, patience); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> TargetLink::ReadReply(Patience patience, char sign) {
  while (true) {
    const ReplyLine next = ReplyLine::Find(in_, kMaxReply, ReplyLine::Ending::kCrLf);
    if (next.too_long() || (!in_.empty() && in_[0] != sign && in_[0] != '-')) {
      return absl::DataLossError("its reply is neither a status nor an error");
    }
    if (next.complete()) {
      std::string line(next.text);
      in_.erase(0, next.size);
      return line;
    }
    char buffer[4096];
    const absl::StatusOr<size_t> n = ReadSome(buffer, sizeof buffer, patience);
    if (!n.ok()) return n.status();
    in_.append(buffer, *n);
  }
}

absl::Status TargetLink::Read(size_t size, Patience patience, std::string* bytes) {
  constexpr size_t kAhead = size_t{1} << 20;
  // Reserved pages are not resident until they are written, and growing would leave copies behind.
  constexpr size_t kMostReserved = size_t{1} << 30;
  if (absl::Status room = storage::CheckAllocation(2 * std::min(size, kMostReserved)); !room.ok()) return room;
  bytes->assign(in_, 0, size);
  bytes->reserve(std::min(size, kMostReserved));
  in_.erase(0, size);
  for (size_t have = bytes->size(); have < size;) {
    bytes->resize(std::min(size, have + kAhead));
    const absl::StatusOr<size_t> n = ReadSome(bytes->data() + have, bytes->size() - have, patience);
    if (!n.ok()) return n.status();
    have += *n;
  }
  return absl::OkStatus();
}

absl::StatusOr<size_t> TargetLink::ReadSome(char* to, size_t room, Patience patience) {
  while (true) {
    const ssize_t n = channel_->Read(to, room);
    if (n > 0) return static_cast<size_t>(n);
    if (n != -EAGAIN) return absl::UnavailableError(FlowChannel::ErrorText(n));
    if (channel_->has_pending()) continue;
    if (absl::Status status = Await(/*writing=*/false, patience); !status.ok()) return status;
  }
}

}  // namespace skein::node

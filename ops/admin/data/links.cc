#include "ops/admin/data/links.h"

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

absl::Status SendRequests(Connection& connection, std::span<Request* const> requests) {
  for (const Request* request : requests) {
    if (request->asking) connection.Queue({"ASKING"});
    connection.QueueRaw(request->bytes);
    if (request->send_rest) RETURN_IF_ERROR(request->send_rest(connection));
  }
  return connection.Flush();
}

absl::Status ReceiveReplies(Connection& connection, Request* request) {
  request->reply = {};
  for (int left = request->commands + (request->asking ? 1 : 0); left > 0; --left) {
    ASSIGN_OR_RETURN(Reply reply, connection.Receive(request->spool));
    if (!request->reply.is_error()) request->reply = std::move(reply);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Connection*> Links::Connect(const Place& place) {
  const Clock::time_point now = Clock::now();
  if (const auto found = links_.find(place); found != links_.end()) {
    Link& link = found->second;
    // The server may have closed an idle connection (`timeout`).
    if (now - link.used < std::chrono::seconds(1) ||
        !link.connection->Readable(std::chrono::milliseconds(0)).value_or(true)) {
      link.used = now;
      return link.connection.get();
    }
    links_.erase(found);
  }
  const Address& address = place.first;
  const uint32_t db = NumberOf(place.second);
  ASSIGN_OR_RETURN(std::unique_ptr<Connection> connection, Connection::Open(address, access_));
  if (check_) RETURN_IF_ERROR(check_(*connection));
  // Reading every key must not disturb eviction. Redis 7.0 refuses this.
  RETURN_IF_ERROR(connection->Try({"CLIENT", "NO-TOUCH", "ON"}).status());
  if (const uint32_t id = IdOf(place.second); id != 0) {
    ASSIGN_OR_RETURN(const Reply reply, connection->Try({"SELECT", std::to_string(id)}));
    if (reply.IsError("ERR") && number_) {
      return absl::FailedPreconditionError(fmt::format("{} has no database {}; check --db", address.Text(), db));
    }
    if (reply.IsError("ERR")) {
      return absl::FailedPreconditionError(
          fmt::format("{} has no database {}; set cluster-databases (in a sharded cluster) or databases to at least {}",
                      address.Text(), db, uint64_t{db} + 1));
    }
    RETURN_IF_ERROR(StatusOf(address, reply));
  }
  return links_.emplace(place, Link{std::move(connection), now}).first->second.connection.get();
}

absl::Status Links::Exchange(std::span<Request* const> requests) {
  struct Batch {
    Connection* connection = nullptr;
    std::vector<Request*> requests;
    absl::Status status;
  };
  std::map<Place, Batch> batches;
  for (Request* request : requests) batches[{request->address, request->db}].requests.push_back(request);
  for (auto& [place, batch] : batches) {
    ASSIGN_OR_RETURN(batch.connection, Connect(place));
  }
  for (auto& [place, batch] : batches) {
    batch.status = SendRequests(*batch.connection, batch.requests);
  }
  absl::Status result;
  for (auto& [place, batch] : batches) {
    for (Request* request : batch.requests) {
      if (batch.status.ok()) batch.status = ReceiveReplies(*batch.connection, request);
    }
    if (batch.status.ok()) continue;
    result.Update(batch.status);
    broken_.insert(place.first);
    links_.erase(place);
  }
  return result;
}

absl::StatusOr<Reply> Links::Call(const Address& address, const Words& words, uint32_t db) {
  Request request(address, db, words);
  Request* const requests[] = {&request};
  RETURN_IF_ERROR(Exchange(requests));
  RETURN_IF_ERROR(StatusOf(address, request.reply));
  return std::move(request.reply);
}

void Links::SetWhole(DatabaseSet whole) {
  std::erase_if(links_, [&](const auto& link) {
    const uint32_t db = link.first.second;
    return IsWhole(db) != whole.contains(NumberOf(db));
  });
  whole_ = std::move(whole);
}

std::vector<uint32_t> Links::Databases(const Address& address) const {
  std::vector<uint32_t> databases;
  for (auto at = links_.lower_bound({address, 0}); at != links_.end() && at->first.first == address; ++at) {
    databases.push_back(at->first.second);
  }
  return databases;
}

}  // namespace skein::admin

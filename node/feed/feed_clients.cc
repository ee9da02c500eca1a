#include "node/feed/feed_clients.h"

#include <string>
#include <utility>

#include "node/api/refusals.h"
#include "node/feed/feed_client.h"
#include "node/net/client_session.h"

namespace skein::node {

FeedClients::FeedClients(ReplicationHost* node) : node_(node) {}
FeedClients::~FeedClients() = default;

void FeedClients::Begin(Call& call) {
  constexpr size_t kMaxFeeds = 8;  // each has a thread
  Args argv = call.argv;
  absl::StatusOr<FeedAccess> access = FeedAccess::Open(node_->acl(), call.session->state().account, call.spec, &argv);
  if (!access.ok()) return call.reply->Error(TextOf(access.status()));
  absl::StatusOr<FeedRequest> request = FeedRequest::Parse(argv);
  if (!request.ok()) return call.reply->Error(TextOf(request.status()));
  auto& session = static_cast<ClientSession&>(*call.session);
  if (session.output_bytes() != 0) return call.reply->Error("ERR CHANGEFEED is invalid with pending output");
  const storage::MutexLock lock(&mutex_);
  std::erase_if(clients_, [](const auto& client) { return client->finished(); });
  if (clients_.size() == kMaxFeeds) {
    return call.reply->Error("TRYAGAIN this node serves " + std::to_string(kMaxFeeds) + " change feeds already");
  }
  storage::Thread thread;
  if (const absl::Status reserved = thread.Reserve("changefeed"); !reserved.ok()) {
    return call.reply->Error("TRYAGAIN " + std::string(reserved.message()));
  }
  clients_.push_back(std::make_unique<FeedClient>(node_, DetachFlow(call), *std::move(request), *std::move(access),
                                                  std::move(thread)));
}

void FeedClients::List(std::vector<FlowClient>* clients) const {
  const storage::MutexLock lock(&mutex_);
  for (const auto& client : clients_) {
    if (!client->finished()) clients->push_back(client->Describe());
  }
}

void FeedClients::Kill(uint64_t client_id) {
  const storage::MutexLock lock(&mutex_);
  for (const auto& client : clients_) {
    if (client->Describe().id == client_id) client->End();
  }
}

void FeedClients::EndAll() {
  std::vector<std::unique_ptr<FeedClient>> clients;
  {
    const storage::MutexLock lock(&mutex_);
    clients.swap(clients_);
  }
  for (const auto& client : clients) client->End();
}

}  // namespace skein::node

#include "node/sync/sync_clients.h"

#include <algorithm>
#include <string>

#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/sync/sync_client.h"
#include "node/util/numbers.h"
#include "storage/follow/flows.h"

namespace skein::node {
namespace {

// Each has a thread, and an RDB on disk while that is sent.
constexpr size_t kMaxClients = 8;

}  // namespace

SyncClients::SyncClients(ReplicationHost* node) : node_(node) {}
SyncClients::~SyncClients() = default;

const char* SyncClients::Refusal(const Call& call) const {
  const auto& session = static_cast<const ClientSession&>(*call.session);
  int64_t offset = 0;
  if (call.argv.size() > 1 && !ParseInt64(call.argv[2], &offset)) return "ERR value is not an integer or out of range";
  // It would misread some effects, and differ from this node without knowing.
  if (call.argv.size() > 3 || (session.replconf.server && !session.replconf.rdb_only)) {
    return "ERR only a Skein node can be a replica of this one; redis-cli --rdb copies the data";
  }
  if (session.output_bytes() != 0) return "ERR SYNC and PSYNC are invalid with pending output";
  const ReplicationInfo info = node_->replication()->Info();
  if (info.catching_up) return kLoading;
  const auto connected = [](const ReplicationInfo::Flow& flow) { return flow.state == FlowState::kConnected; };
  if (info.upstream.has_value() && !std::ranges::all_of(info.flows, connected)) {
    return "NOMASTERLINK Can't SYNC while not connected with my master";
  }
  return nullptr;
}

bool SyncClients::Begin(Call& call) {
  if (const char* refusal = Refusal(call)) {
    call.reply->Error(refusal);
    return false;
  }
  const std::lock_guard lock(mutex_);
  std::erase_if(clients_, [](const auto& client) { return client->finished(); });
  if (clients_.size() == kMaxClients) {
    call.reply->Error("ERR this node serves " + std::to_string(kMaxClients) + " clients of SYNC already");
    return false;
  }
  auto& session = static_cast<ClientSession&>(*call.session);
  const ReplconfOptions wishes = session.replconf;
  if (!wishes.rdb_only && !node_->data().logged()) {
    // The loops do this before the snapshots, which come through the same mailboxes. A tap reports a missing log.
    node_->data().flows()->StartMemoryLogs(node_->replication()->following(), [](const absl::Status&) {});
  }
  const bool psync = call.argv.size() > 1;
  clients_.push_back(std::make_unique<SyncClient>(node_, DetachFlow(session), wishes, psync, &saving_));
  return true;
}

void SyncClients::List(std::vector<FlowClient>* clients) const {
  const std::lock_guard lock(mutex_);
  for (const auto& client : clients_) {
    if (!client->finished()) clients->push_back(client->Describe());
  }
}

void SyncClients::Kill(uint64_t client_id) {
  const std::lock_guard lock(mutex_);
  for (const auto& client : clients_) {
    if (client->Describe().id == client_id) client->End("CLIENT KILL");
  }
}

void SyncClients::EndAll(std::string_view why) {
  std::vector<std::unique_ptr<SyncClient>> clients;
  {
    const std::lock_guard lock(mutex_);
    clients.swap(clients_);
  }
  for (const auto& client : clients) client->End(why);
}

}  // namespace skein::node

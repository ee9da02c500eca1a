#include "node/sync/sync_clients.h"

#include <algorithm>
#include <string>

#include "node/api/refusals.h"
#include "node/replication/loop_replication.h"
#include "node/sync/sync_client.h"
#include "node/util/numbers.h"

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
  if (call.argv.size() > 3) return "ERR PSYNC FAILOVER is not supported; use REPLICAOF NO ONE";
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
  if (std::string_view(call.spec->name) == "changefeed") {
    feeds_.Begin(call);
    return false;
  }
  if (const char* refusal = Refusal(call)) {
    call.reply->Error(refusal);
    return false;
  }
  const storage::MutexLock lock(&mutex_);
  std::erase_if(clients_, [](const auto& client) { return client->finished(); });
  auto& session = static_cast<ClientSession&>(*call.session);
  const std::string& address = session.st.addr;
  SyncRequest request{.options = session.replconf,
                      .dialect = Dialect::Of(session.replconf),
                      .psync = call.argv.size() > 1,
                      .ip = address.substr(0, address.rfind(':'))};
  if (clients_.size() == kMaxClients) {
    call.reply->Error(request.dialect.RetryCode() + "this node serves " + std::to_string(kMaxClients) +
                      " clients of SYNC already");
    return false;
  }
  if (request.dialect.replica) {
    if (const absl::Status status = notes_.Admit(request.name(), ReadMonoMs(), &request.dialect); !status.ok()) {
      call.reply->Error(request.dialect.RetryCode() + std::string(status.message()));
      return false;
    }
  }
  storage::Thread thread;
  if (const absl::Status reserved = thread.Reserve("sync"); !reserved.ok()) {
    call.reply->Error(request.dialect.RetryCode() + std::string(reserved.message()));
    return false;
  }
  clients_.push_back(
      std::make_unique<SyncClient>(node_, DetachFlow(call), std::move(request), &saving_, &notes_, std::move(thread)));
  return true;
}

void SyncClients::Describe(ReplicationInfo* info) const {
  info->sync_refusal = notes_.last_refusal();
  const storage::MutexLock lock(&mutex_);
  for (const auto& client : clients_) {
    if (client->finished()) continue;
    if (auto replica = client->DescribeReplica()) info->sync_replicas.push_back(*std::move(replica));
  }
}

void SyncClients::List(std::vector<FlowClient>* clients) const {
  feeds_.List(clients);
  const storage::MutexLock lock(&mutex_);
  for (const auto& client : clients_) {
    if (!client->finished()) clients->push_back(client->Describe());
  }
}

void SyncClients::Kill(uint64_t client_id) {
  feeds_.Kill(client_id);
  const storage::MutexLock lock(&mutex_);
  for (const auto& client : clients_) {
    if (client->Describe().id == client_id) client->End("CLIENT KILL");
  }
}

void SyncClients::EndAll(std::string_view why) {
  feeds_.EndAll();
  std::vector<std::unique_ptr<SyncClient>> clients;
  {
    const storage::MutexLock lock(&mutex_);
    clients.swap(clients_);
  }
  for (const auto& client : clients) client->End(why);
}

}  // namespace skein::node

#include "node/change_feed/export_client.h"

#include <map>
#include <utility>

#include "node/util/clock.h"

namespace skein::node {

ExportClient::ExportClient(ReplicationHost* node, NewFlow connection)
    : node_(node), connection_(std::move(connection)), described_(connection_.Describe()), sent_ms_(ReadMonoMs()) {}

void ExportClient::Run() {
  ServeAndLogEnd();
  // A client that sees the end of its connection must find that it no longer counts towards any limit.
  connection_.admission = Admission();
  finished_.store(true);
  connection_.channel.reset();
}

FlowClient ExportClient::Describe() const {
  FlowClient client = described_;
  client.last_io_ms = sent_ms_.load();
  client.output = unsent_bytes();
  return client;
}

absl::Status ExportClient::OnShards(MessageKind kind,
                                    absl::FunctionRef<absl::Status(LoopReplication&, ShardHost&)> step,
                                    absl::FunctionRef<absl::Status()> keep_waiting) {
  std::map<uint32_t, std::future<absl::Status>> answers;  // by loop
  for (uint32_t shard = 0; shard < node_->shard_count(); ++shard) {
    const uint32_t home = node_->LoopOf(shard);
    const auto run = [&loop = node_->flows_of(home), step] {
      absl::Status status;
      for (ShardHost* const host : loop.home().hosts()) status.Update(step(loop, *host));
      return status;
    };
    if (!answers.contains(home)) answers[home] = node_->loops().Ask(home, run, kind);
  }
  absl::Status status;
  for (auto& [home, answer] : answers) {
    while (status.ok() && answer.wait_for(std::chrono::milliseconds(32)) == std::future_status::timeout)
      status = keep_waiting();
    status.Update(answer.get());
  }
  return status;
}

}  // namespace skein::node

// CLUSTER DOCTOR: collects the status of the members and replies with the diagnosis (bus/diagnosis/diagnosis.h).
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bus/diagnosis/diagnosis.h"
#include "node/api/node.h"
#include "node/commands/cluster/cluster.h"
#include "proto/bus.pb.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

void WriteFinding(const bus::Finding& finding, ReplyWriter& reply) {
  const auto field = [&reply](std::string_view name, std::string_view value) {
    reply.Bulk(name);
    reply.Bulk(value);
  };
  reply.Map(7);
  field("severity", bus::SeverityName(finding.severity));
  field("code", finding.code);
  field("text", finding.text);
  field("fix", finding.fix);
  reply.Bulk("commands");
  reply.Array(finding.commands.size());
  for (const std::string& command : finding.commands) reply.Bulk(command);
  field("may-lose", finding.may_lose);
  field("runbook", finding.runbook);
}

// Asks the reachable members in batches, then replies. Each answer writes only its own entry; the thread that completes
// a batch owns everything else.
class StatusSurvey : public std::enable_shared_from_this<StatusSurvey> {
 public:
  explicit StatusSurvey(Call& call) : node_(call.node), reply_(node_->Defer(call)) {
    const bus::TopologyPtr topology = node_->topology();
    for (const bus::TopologyNode& member : topology->nodes) {
      if (!member.handshake && bus::MayAnswer(member)) answers_.try_emplace(member.id());
    }
    next_ = answers_.begin();
  }

  void AskNextBatch() {
    constexpr int kBatch = 64;
    const auto self = shared_from_this();
    if (next_ == answers_.end()) return reply_.Complete([self](ReplyWriter& reply) { self->Write(reply); });
    pending_ = 1;
    for (int i = 0; i < kBatch && next_ != answers_.end(); ++i, ++next_) {
      ++pending_;
      node_->bus()->Submit(
          bus::InquireCommand{next_->first}, [self, answer = &next_->second](const bus::OperatorReply& reply) {
            if (reply.kind != bus::OperatorReply::Kind::kStatus || !answer->emplace().ParseFromString(reply.text))
              answer->reset();
            self->FinishOne();
          });
    }
    FinishOne();
  }

 private:
  using Answers = std::map<std::string, std::optional<proto::NodeStatus>>;  // by node ID

  void FinishOne() {
    if (--pending_ == 0) AskNextBatch();
  }

  void Write(ReplyWriter& reply) const {
    // Read again, because a failover may have completed during the survey.
    const bus::TopologyPtr topology = node_->topology();
    std::vector<const proto::NodeStatus*> accounts;
    for (const bus::TopologyNode& member : topology->nodes) {
      const auto answer = answers_.find(member.id());
      accounts.push_back(answer != answers_.end() && answer->second.has_value() ? &*answer->second : nullptr);
    }
    const std::vector<bus::Finding> findings = bus::Diagnose(*topology, accounts, storage::WallClock());
    reply.Array(findings.size());
    for (const bus::Finding& finding : findings) WriteFinding(finding, reply);
  }

  Node* const node_;
  DeferredReply reply_;
  Answers answers_;
  Answers::iterator next_;
  std::atomic<int> pending_{0};
};

}  // namespace

void ClusterDoctor(Call& call) { std::make_shared<StatusSurvey>(call)->AskNextBatch(); }

}  // namespace skein::node

// CLUSTER DOCTOR, CAN-STOP and PLAN-RESTART: collect the status of the members and reply with what follows from it.
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bus/diagnosis/causes.h"
#include "bus/diagnosis/diagnosis.h"
#include "bus/restarts/restart_plan.h"
#include "node/acl/access_control.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/reports.h"
#include "node/commands/cluster/cluster.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "proto/bus.pb.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

using MemberStatuses = std::span<const proto::NodeStatus* const>;

// The caller adds `more_fields` to the map.
void WriteFinding(const bus::Finding& finding, size_t more_fields, ReplyWriter& reply) {
  const auto field = [&reply](std::string_view name, std::string_view value) {
    reply.Bulk(name);
    reply.Bulk(value);
  };
  reply.Map(7 + more_fields);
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

void WriteDiagnosis(const bus::Topology& topology, MemberStatuses accounts, std::span<const bus::Finding> findings,
                    ReplyWriter& reply) {
  const std::vector<bus::FindingGroup> groups = bus::GroupByCause(topology, accounts, findings);
  std::vector<std::string_view> causes(findings.size(), "");
  for (const bus::FindingGroup& group : groups) {
    for (const size_t index : group.consequences) causes[index] = group.summary.text;
  }
  reply.Array(findings.size());
  for (size_t i = 0; i < findings.size(); ++i) {
    WriteFinding(findings[i], 1, reply);
    reply.Bulk("cause");
    reply.Bulk(causes[i]);
  }
}

void WriteLostNode(const bus::TopologyNode& node, ReplyWriter& reply) {
  reply.Map(3);
  reply.Bulk("id");
  reply.Bulk(node.id());
  reply.Bulk("name");
  reply.Bulk(node.name());
  reply.Bulk("zone");
  reply.Bulk(node.zone());
}

void WriteGroupedDiagnosis(const bus::Topology& topology, MemberStatuses accounts,
                           std::span<const bus::Finding> findings, ReplyWriter& reply) {
  const std::vector<bus::FindingGroup> groups = bus::GroupByCause(topology, accounts, findings);
  reply.Array(groups.size());
  for (const bus::FindingGroup& group : groups) {
    WriteFinding(group.summary, 2, reply);
    reply.Bulk("nodes");
    reply.Array(group.nodes.size());
    for (const bus::NodeIndex node : group.nodes) WriteLostNode(topology.nodes[node], reply);
    reply.Bulk("consequences");
    reply.Array(group.consequences.size());
    for (const size_t index : group.consequences) WriteFinding(findings[index], 0, reply);
  }
}

void WriteStopVerdict(const bus::StopVerdict& verdict, ReplyWriter& reply) {
  reply.Map(5);
  reply.Bulk("can-stop");
  reply.Integer(verdict.reasons.empty() ? 1 : 0);
  for (const auto& [name, nodes] : {std::pair("nodes", &verdict.nodes), {"down", &verdict.down}}) {
    reply.Bulk(name);
    reply.Array(nodes->size());
    for (const std::string& node : *nodes) reply.Bulk(node);
  }
  for (const auto& [name, remarks] : {std::pair("reasons", &verdict.reasons), {"warnings", &verdict.warnings}}) {
    reply.Bulk(name);
    reply.Array(remarks->size());
    for (const bus::StopVerdict::Remark& remark : *remarks) {
      reply.Map(2);
      reply.Bulk("code");
      reply.Bulk(remark.code);
      reply.Bulk("text");
      reply.Bulk(remark.text);
    }
  }
}

// Asks the reachable members in batches, then replies. Each answer writes only its own entry; the thread that completes
// a batch owns everything else. The report runs on the report thread, so it must not use the state of a loop.
class StatusSurvey : public std::enable_shared_from_this<StatusSurvey> {
 public:
  using Report = std::function<void(const bus::Topology&, MemberStatuses, ReplyWriter&)>;

  StatusSurvey(Call& call, Report report)
      : node_(call.node), report_(std::move(report)), resp_(call.reply->resp()), reply_(call.loop->Defer(call)) {
    const bus::TopologyPtr topology = node_->topology();
    for (const bus::TopologyNode& member : topology->nodes) {
      if (!member.handshake && bus::MayAnswer(member)) answers_.try_emplace(member.id());
    }
    next_ = answers_.begin();
  }

  void AskNextBatch() {
    constexpr int kBatch = 64;
    const auto self = shared_from_this();
    if (next_ == answers_.end()) {
      return node_->reports()->thread.Complete(std::move(reply_), resp_,
                                               [self](ReplyWriter& reply) { self->Write(reply); });
    }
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
    report_(*topology, accounts, reply);
  }

  Node* const node_;
  const Report report_;
  const int resp_;
  DeferredReply reply_;
  Answers answers_;
  Answers::iterator next_;
  std::atomic<int> pending_{0};
};

}  // namespace

void ClusterDoctor(Call& call) {
  const bool grouped = call.argv.size() == 3 && IsWord(call.argv[2], "GROUPED");
  if (call.argv.size() > 2 && !grouped) return call.reply->SyntaxError();
  const UserPtr user = call.session != nullptr ? call.session->state().account : nullptr;
  const auto report = [grouped, user](const bus::Topology& topology, MemberStatuses accounts, ReplyWriter& reply) {
    std::vector<bus::Finding> findings = bus::Diagnose(topology, accounts, storage::WallClock());
    if (user != nullptr) bus::AddUserToCommands(user->name(), &findings);
    (grouped ? WriteGroupedDiagnosis : WriteDiagnosis)(topology, accounts, findings, reply);
  };
  std::make_shared<StatusSurvey>(call, report)->AskNextBatch();
}

constexpr size_t kMaxNamedNodes = 16384;

void ClusterCanStop(Call& call) {
  if (call.argv.size() - 2 > kMaxNamedNodes)
    return call.reply->Error("ERR Too many names: name hosts or zones instead");
  const auto report = [names = std::vector<std::string>(call.argv.begin() + 2, call.argv.end())](
                          const bus::Topology& topology, MemberStatuses accounts, ReplyWriter& reply) {
    const absl::StatusOr<bus::StopVerdict> verdict = bus::CanStop(topology, accounts, names);
    if (!verdict.ok()) return reply.Error("ERR " + std::string(verdict.status().message()));
    WriteStopVerdict(*verdict, reply);
  };
  std::make_shared<StatusSurvey>(call, report)->AskNextBatch();
}

void ClusterPlanRestart(Call& call) {
  int64_t count = 0;
  if (!ParseInt64(call.argv[2], &count) || count < 0) return call.reply->NotAnInteger();
  if (call.argv.size() - 3 > kMaxNamedNodes) return call.reply->Error("ERR Too many node IDs");
  const auto report = [limit = count == 0 ? kMaxNamedNodes : static_cast<size_t>(count),
                       pending = std::vector<std::string>(call.argv.begin() + 3, call.argv.end())](
                          const bus::Topology& topology, MemberStatuses accounts, ReplyWriter& reply) {
    const std::vector<std::string> ids = bus::PlanRestart(topology, accounts, pending, limit);
    reply.Array(ids.size());
    for (const std::string& id : ids) reply.Bulk(id);
  };
  std::make_shared<StatusSurvey>(call, report)->AskNextBatch();
}

}  // namespace skein::node

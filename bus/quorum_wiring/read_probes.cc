#include "bus/quorum_wiring/read_probes.h"

#include <memory>
#include <utility>

namespace skein::bus {

void ReadProbes::OnReport(const CopyReport& report) {
  constexpr int64_t kRepeatMs = 1000;
  const quorum::Leader* const leader = group_->leader();
  if (leader == nullptr || !report.replies_wait || (report.probe == sent_ && clock_.now() < repeat_ms_)) return;
  for (const NodeId& id : leader->in_sync().Unanswered(report.probe)) {
    const Node* const replica = table_->Find(id);
    if (replica == nullptr) continue;
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_copy_query()->set_probe(sent_ = report.probe);
    message->mutable_copy_query()->set_asks_for_promise(report.asks_for_promise);
    out_->SendTo(*replica, std::move(message));
    repeat_ms_ = clock_.now() + kRepeatMs;
  }
}

void ReadProbes::OnQuery(const Node& from, const proto::CopyQuery& query, const QuorumStatus& status) {
  // A winner knows the newer configuration before it serves.
  const quorum::ConfigurationPtr newest = group_->newest();
  if (!group_->governed() || newest->primary != from.id() || newest->term != status.term || status.copy == 0) return;
  auto message = std::make_shared<proto::BusMessage>();
  proto::CopyState* const answer = message->mutable_copy_state();
  answer->set_copy(status.copy);
  answer->set_follows_term(status.term);
  answer->set_probe(query.probe());
  answer->set_promise(query.asks_for_promise());
  if (answer->promise()) out_->Add(LeasePromiseEffect{});
  group_->assertions().OnProbeAnswered(group_->id(), from.id(), *answer);
  out_->SendTo(from, std::move(message));
}

void ReadProbes::OnAnswer(const proto::CopyState& answer) {
  const quorum::Leader* const leader = group_->leader();
  if (leader == nullptr || answer.follows_term() != leader->saved().term || answer.probe() > sent_) return;
  const ProbeAnsweredEffect effect{answer.follows_term(), answer.copy(), answer.probe(), answer.promise()};
  group_->assertions().OnProbeCounted(effect, *leader);
  out_->Add(effect);
}

}  // namespace skein::bus

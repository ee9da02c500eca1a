#include "node/search/successors.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "bus/diagnosis/diagnosis.h"
#include "bus/runtime/bus.h"
#include "node/search/search_service.h"
#include "proto/bus.pb.h"

namespace skein::node {
namespace {

// Each answer writes only its own element, and the last one reads them all.
struct SuccessorSurvey {
  void Finish() const {
    Successors successors;
    // An index that the primary cannot build either is no reason to avoid a replica.
    const uint64_t paused = of_primary.has_value() ? of_primary->search_backfills_paused() : UINT64_MAX;
    for (const auto& [id, status] : answers) {
      if (!status.has_value()) continue;
      const bool lacks = status->not_ready() == bus::kAwaitsIndexes || status->search_backfills_paused() > paused;
      (lacks ? successors.indexing : successors.indexed).push_back(id);
    }
    done(successors);
  }

  std::function<void(const Successors&)> done;
  std::vector<std::pair<std::string, std::optional<proto::NodeStatus>>> answers;
  std::optional<proto::NodeStatus> of_primary;
  std::atomic<size_t> unanswered = 0;
};

}  // namespace

bool Successors::IsIndexing(std::string_view id) const { return std::ranges::count(indexing, id) != 0; }

void SurveySuccessors(const Node& node, const bus::Topology& cluster, bus::NodeIndex primary,
                      std::function<void(const Successors&)> done) {
  const SearchService& search = *node.search();
  if (primary == 0 && search.AwaitsIndexes(/*is_replica=*/true)) return done({});
  if (!cluster.me().witness && search.indexes()->live().empty()) return done({});
  std::vector<const bus::TopologyNode*> replicas;
  for (const bus::TopologyNode& each : cluster.nodes) {
    const bool responds = each.myself || each.reachable();
    if (!each.primary && each.primary_index == primary && responds && !each.loading && !each.no_failover)
      replicas.push_back(&each);
  }
  if (replicas.empty()) return done({});
  std::ranges::stable_sort(replicas, {}, [](const bus::TopologyNode* replica) { return replica->traits.order(); });
  const auto survey = std::make_shared<SuccessorSurvey>();
  survey->done = std::move(done);
  const bool asks_primary = primary == 0 || cluster.nodes[primary].reachable();
  survey->unanswered = replicas.size() + (asks_primary ? 1 : 0);
  for (const bus::TopologyNode* replica : replicas) survey->answers.emplace_back(replica->id(), std::nullopt);
  const auto ask = [&](const std::string& id, std::optional<proto::NodeStatus>* answer) {
    node.bus()->Submit(bus::InquireCommand{id}, [survey, answer](const bus::OperatorReply& reply) {
      if (reply.kind == bus::OperatorReply::Kind::kStatus && !answer->emplace().ParseFromString(reply.text))
        answer->reset();
      if (--survey->unanswered == 0) survey->Finish();
    });
  };
  if (asks_primary) ask(cluster.nodes[primary].id(), &survey->of_primary);
  for (auto& [id, answer] : survey->answers) ask(id, &answer);
}

}  // namespace skein::node

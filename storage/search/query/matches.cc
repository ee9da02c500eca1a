#include "storage/search/query/matches.h"

#include "storage/search/query/bm25.h"
#include "storage/search/query/query_evaluation.h"

namespace skein::storage::search {

absl::StatusOr<MatchList> FindMatches(const Query& query, const QueryContext& context, bool with_scores) {
  const QueryEvaluation evaluation(query, context);
  return evaluation.List(evaluation.matches(), with_scores);
}

absl::StatusOr<TextStatistics> CollectStatistics(const Query& query, const QueryContext& context) {
  QueryMemory memory(context.budget);
  TextStatistics statistics = CountPlanTerms(PlanQuery(*query.root, context, memory), context, memory);
  if (!context.budget.ok()) return context.budget.status();
  return statistics;
}

absl::StatusOr<std::vector<std::string>> KeysInSlots(const SlotMask& slots, const QueryContext& context) {
  QueryMemory memory(context.budget);
  std::vector<std::string> keys;
  context.reader.all().ForEach([&](DocId doc) {
    if (slots[context.reader.SlotOf(doc)])
      memory.Add(sizeof(std::string) + keys.emplace_back(context.reader.KeyOf(doc)).size());
    return context.budget.Spend(1);
  });
  if (!context.budget.ok()) return context.budget.status();
  return keys;
}

}  // namespace skein::storage::search

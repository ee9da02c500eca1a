#include "storage/search/query/query_plan.h"

#include "fmt/format.h"
#include "storage/search/query/query_arguments.h"

namespace skein::storage::search {
namespace {

class QueryPlanner {
 public:
  QueryPlanner(const QueryContext& context, QueryMemory& memory)
      : reader_(context.reader), budget_(context.budget), memory_(memory) {
    const std::vector<Field>& fields = reader_.definition().fields;
    for (size_t id = 0; id < fields.size(); ++id) stemmed_[id] = !fields[id].no_stem;
  }

  void Plan(const QueryNode& node, PlanNode& plan) {
    plan.node = &node;
    if (!budget_.Spend(1) || !memory_.Add(node.children.size() * sizeof(PlanNode))) return;
    plan.has_text = node.kind == QueryNode::Kind::kText;
    plan.has_score = plan.has_text || node.weight;
    for (const TermPattern& pattern : node.patterns) Expand(pattern, plan);
    if (!node.stems.empty()) AddStems(node, plan);
    plan.children.resize(node.children.size());
    for (size_t i = 0; i < node.children.size(); ++i) {
      Plan(*node.children[i], plan.children[i]);
      if (node.kind == QueryNode::Kind::kNot) continue;
      plan.has_text |= plan.children[i].has_text;
      plan.has_score |= plan.children[i].has_score;
    }
  }

 private:
  void AddTerm(std::string_view text, TermId id, PlanTerm::Form form, PlanNode& plan) {
    if (id != kNoTerm && memory_.Add(sizeof(PlanTerm) + text.size()))
      plan.terms.push_back({std::string(text), id, form});
  }

  void AddStems(const QueryNode& node, PlanNode& plan) {
    plan.stemmed_fields = node.text_fields & stemmed_;
    for (const std::string& stem : node.stems) {
      AddTerm(stem, reader_.FindStem(stem), PlanTerm::Form::kStem, plan);
      if (stem != node.patterns.front().text) AddTerm(stem, reader_.FindWord(stem), PlanTerm::Form::kStemAsWord, plan);
    }
  }

  void Expand(const TermPattern& pattern, PlanNode& plan) {
    constexpr PlanTerm::Form form = PlanTerm::Form::kWritten;
    const bool is_tag = plan.node->kind == QueryNode::Kind::kTags;
    const FieldId field = plan.node->field;
    if (pattern.kind == TermPattern::Kind::kExact) {
      const TermId id = is_tag ? reader_.FindTag(field, pattern.text) : reader_.FindWord(pattern.text);
      return AddTerm(pattern.text, id, form, plan);
    }
    const auto scan = [&](std::string_view first, TermVisitor visit) {
      return is_tag ? reader_.ForEachTagFrom(field, first, visit) : reader_.ForEachWordFrom(first, visit);
    };
    ExpandPattern(pattern, scan, budget_, [&](std::string_view text, TermId id) {
      if (++expansions_ > budget_.limits().expansions) {
        budget_.Fail(absl::ResourceExhaustedError(
            fmt::format("The patterns of the query match more than {} terms; make `{}` more specific",
                        budget_.limits().expansions, QueryExcerpt(pattern.text))));
      }
      AddTerm(text, id, form, plan);
      return budget_.ok();
    });
  }

  const IndexReader& reader_;
  QueryBudget& budget_;
  QueryMemory& memory_;
  FieldMask stemmed_;
  size_t expansions_ = 0;
};

}  // namespace

PlanNode PlanQuery(const QueryNode& root, const QueryContext& context, QueryMemory& memory) {
  PlanNode plan;
  QueryPlanner(context, memory).Plan(root, plan);
  return plan;
}

DocSet DocumentsOfKeys(std::span<const std::string> keys, const QueryContext& context) {
  DocSet docs;
  for (const std::string& key : keys) {
    if (!context.budget.Spend(1)) break;
    if (const std::optional<DocId> doc = context.reader.FindKey(key)) docs.Add(*doc);
  }
  return docs;
}

}  // namespace skein::storage::search

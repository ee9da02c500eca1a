#include "storage/search/query/proximity.h"

#include <algorithm>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

namespace skein::storage::search {
namespace {

class ProximityCheck {
 public:
  ProximityCheck(const PlanNode& intersection, const QueryContext& context)
      : reader_(context.reader),
        budget_(context.budget),
        memory_(context.budget),
        slop_(intersection.node->slop.value_or(UINT32_MAX)),
        in_order_(intersection.node->in_order) {
    for (const PlanNode& child : intersection.children) {
      if (!child.has_text || child.node->kind == QueryNode::Kind::kOptional) continue;
      AddUses(child, kNoGroup);
      operands_.emplace_back();
    }
    std::sort(uses_.begin(), uses_.end(), [](const Use& a, const Use& b) { return a.term < b.term; });
    budget_.Spend(uses_.size());
    memory_.Add(uses_.size() * sizeof(Use));
  }

  bool is_needed() const { return operands_.size() > 1; }

  bool Accepts(DocId doc) {
    reader_.ReadWords(doc, &words_);
    QueryMemory memory(budget_);
    if (!budget_.Spend(words_.size() + operands_.size()) || !memory.Add(words_.size() * sizeof(WordOccurrence)))
      return false;
    for (Operand& operand : operands_) {
      operand.positions.clear();
      operand.next = 0;
    }
    ForEachUse([&](const Use& use, const WordOccurrence& word) {
      if ((*use.fields)[word.field] && MatchesGroup(doc, use.group))
        Record(word.position, operands_[use.operand].positions);
    });
    // A union has no positions if the document matches it only through a tag, for example.
    present_.clear();
    for (Operand& operand : operands_) {
      if (!operand.positions.empty()) present_.push_back(&operand);
    }
    return present_.size() < 2 || (in_order_ ? HasOrderedWindow() : HasWindow());
  }

 private:
  static constexpr size_t kNoGroup = SIZE_MAX;

  // An intersection within an operand. Its words count only in the documents that match it.
  struct Group {
    const DocSet* matched;
    size_t parent;
  };

  struct Use {
    TermId term;
    const FieldMask* fields;
    size_t operand, group;
  };

  struct Operand {
    int64_t current() const { return positions[next]; }

    std::vector<uint32_t> positions;
    size_t next = 0;
  };

  void AddUses(const PlanNode& plan, size_t group) {
    if (!plan.has_text || plan.node->kind == QueryNode::Kind::kOptional) return;
    if (plan.KeepsMatches()) {
      groups_.push_back({&plan.matched, group});
      group = groups_.size() - 1;
    }
    for (const PlanTerm& term : plan.terms) {
      uses_.push_back({term.id, &plan.FieldsOf(term), operands_.size(), group});
      has_stems_ |= term.form == PlanTerm::Form::kStem;
    }
    for (const PlanNode& child : plan.children) AddUses(child, group);
  }

  bool MatchesGroup(DocId doc, size_t group) const {
    while (group != kNoGroup && groups_[group].matched->Contains(doc)) group = groups_[group].parent;
    return group == kNoGroup;
  }

  void ForEachUse(absl::FunctionRef<void(const Use&, const WordOccurrence&)> visit) {
    const auto visit_term = [&](const WordOccurrence& word, TermId term) {
      auto use = std::partition_point(uses_.begin(), uses_.end(), [&](const Use& other) { return other.term < term; });
      for (; use != uses_.end() && use->term == term && budget_.Spend(1); ++use) visit(*use, word);
    };
    for (const WordOccurrence& word : words_) {
      visit_term(word, word.word);
      if (!has_stems_) continue;
      for (const TermId stem : reader_.StemsOf(word)) {
        if (stem != kNoTerm) visit_term(word, stem);
      }
    }
  }

  void Record(uint32_t position, std::vector<uint32_t>& positions) {
    if (!positions.empty() && positions.back() == position) return;
    const size_t capacity = positions.capacity();
    positions.push_back(position);
    if (positions.capacity() > capacity) memory_.Add((positions.capacity() - capacity) * sizeof(uint32_t));
  }

  bool IsWithinSlop(int64_t first, int64_t last) const { return last - first + 1 - std::ssize(present_) <= slop_; }

  // For each position of the first operand, the earliest possible positions of the others give the shortest window.
  bool HasOrderedWindow() {
    for (const uint32_t first : present_.front()->positions) {
      if (!budget_.Spend(present_.size())) return false;
      int64_t last = first;
      for (Operand* operand : std::span(present_).subspan(1)) {
        while (operand->current() <= last) {
          if (++operand->next == operand->positions.size()) return false;
        }
        last = operand->current();
      }
      if (IsWithinSlop(first, last)) return true;
    }
    return false;
  }

  // Tries the window that begins at each position in turn.
  bool HasWindow() {
    while (budget_.Spend(present_.size())) {
      const auto [first, last] = std::minmax_element(
          present_.begin(), present_.end(), [](Operand* a, Operand* b) { return a->current() < b->current(); });
      const int64_t begin = (*first)->current();
      if (IsWithinSlop(begin, (*last)->current()) && HasDistinctPositions(begin)) return true;
      if (++(*first)->next == (*first)->positions.size()) break;
    }
    return false;
  }

  // Whether each operand can have a position of its own in the window. This is a bipartite matching.
  bool HasDistinctPositions(int64_t begin) {
    holders_.clear();
    return std::ranges::all_of(present_, [&](Operand* operand) { return Place(operand, begin); });
  }

  // Searches breadth first for a chain of operands, each of which can take the position of the next, and the last of
  // which can take a free one.
  bool Place(Operand* newcomer, int64_t begin) {
    struct Link {
      Operand* operand;
      uint32_t gives_up;
      size_t to;
    };
    std::vector<Link> links = {{newcomer, 0, 0}};
    std::unordered_set<uint32_t> seen;
    for (size_t at = 0; at < links.size(); ++at) {
      const Operand& operand = *links[at].operand;
      for (uint32_t position : std::span(operand.positions).subspan(operand.next)) {
        if (!IsWithinSlop(begin, position)) break;
        if (!budget_.Spend(1)) return false;
        if (const auto held = holders_.find(position); held != holders_.end()) {
          if (seen.insert(position).second) links.push_back({held->second, position, at});
          continue;
        }
        for (; at != 0; at = links[at].to) holders_[std::exchange(position, links[at].gives_up)] = links[at].operand;
        holders_[position] = newcomer;
        return true;
      }
    }
    return false;
  }

  const IndexReader& reader_;
  QueryBudget& budget_;
  QueryMemory memory_;
  const int64_t slop_;
  const bool in_order_;
  bool has_stems_ = false;
  std::vector<Group> groups_;
  std::vector<Use> uses_;
  std::vector<Operand> operands_;
  std::vector<Operand*> present_;
  std::unordered_map<uint32_t, Operand*> holders_;  // by position
  std::vector<WordOccurrence> words_;
};

}  // namespace

DocSet FilterByProximity(const PlanNode& intersection, DocSet candidates, const QueryContext& context) {
  if (candidates.empty() || (!intersection.node->slop && !intersection.node->in_order)) return candidates;
  ProximityCheck check(intersection, context);
  if (!check.is_needed()) return candidates;
  QueryMemory memory(context.budget);
  if (!memory.Add(candidates.size() * sizeof(DocId))) return {};
  std::vector<DocId> docs = candidates.ToVector();
  size_t accepted = 0;
  for (size_t i = 0; i < docs.size() && context.budget.ok(); ++i) {
    context.reader.PrefetchAhead(docs, i);
    if (check.Accepts(docs[i])) docs[accepted++] = docs[i];
  }
  return DocSet(std::span(docs).first(accepted));
}

}  // namespace skein::storage::search

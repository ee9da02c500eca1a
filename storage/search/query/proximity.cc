#include "storage/search/query/proximity.h"

#include <algorithm>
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
    // As in Redis, SLOP without an order uses all positions of a term that occurs in any of the wanted fields.
    if (!in_order_) {
      ForEachUse([&](Use& use, const WordOccurrence& word) {
        if ((*use.fields)[word.field]) use.unrestricted_in = doc;
      });
    }
    ForEachUse([&](Use& use, const WordOccurrence& word) {
      if (((*use.fields)[word.field] || use.unrestricted_in == doc) && MatchesGroup(doc, use.group))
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
    std::optional<DocId> unrestricted_in = {};  // the document in which positions outside `fields` count too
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

  void ForEachUse(absl::FunctionRef<void(Use&, const WordOccurrence&)> visit) {
    const auto visit_term = [&](const WordOccurrence& word, TermId term) {
      auto use = std::partition_point(uses_.begin(), uses_.end(), [&](const Use& other) { return other.term < term; });
      for (; use != uses_.end() && use->term == term && budget_.Spend(1); ++use) visit(*use, word);
    };
    for (const WordOccurrence& word : words_) {
      visit_term(word, word.word);
      if (has_stems_) visit_term(word, reader_.StemOf(word));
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
        while (operand->current() < last) {
          if (++operand->next == operand->positions.size()) return false;
        }
        last = operand->current();
      }
      if (IsWithinSlop(first, last)) return true;
    }
    return false;
  }

  // Returns a position beyond any slop if every operand is at its last one.
  int64_t EarliestLaterPosition() const {
    int64_t earliest = INT64_MAX / 2;
    for (const Operand* operand : present_) {
      if (operand->next + 1 < operand->positions.size())
        earliest = std::min<int64_t>(earliest, operand->positions[operand->next + 1]);
    }
    return earliest;
  }

  // A window can only become shorter if its first word is replaced with a later one. As in Redis, a window without an
  // order must have at least two words.
  bool HasWindow() {
    while (budget_.Spend(present_.size())) {
      const auto [first, last] = std::minmax_element(
          present_.begin(), present_.end(), [](Operand* a, Operand* b) { return a->current() < b->current(); });
      const int64_t begin = (*first)->current(), end = (*last)->current();
      if (IsWithinSlop(begin, begin < end ? end : EarliestLaterPosition())) return true;
      if (++(*first)->next == (*first)->positions.size()) break;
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
  std::vector<WordOccurrence> words_;
};

}  // namespace

DocSet FilterByProximity(const PlanNode& intersection, DocSet candidates, const QueryContext& context) {
  if (candidates.empty() || (!intersection.node->slop && !intersection.node->in_order)) return candidates;
  ProximityCheck check(intersection, context);
  if (!check.is_needed()) return candidates;
  DocSet accepted;
  candidates.ForEach([&](DocId doc) {
    if (check.Accepts(doc)) accepted.Add(doc);
    return context.budget.ok();
  });
  return accepted;
}

}  // namespace skein::storage::search

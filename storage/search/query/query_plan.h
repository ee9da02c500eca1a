// A query whose words and tags have been looked up in one index. It is valid as long as the reader is.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_QUERY_PLAN_H_
#define SKEIN_STORAGE_SEARCH_QUERY_QUERY_PLAN_H_

#include <string>
#include <vector>

#include "storage/search/query/matches.h"

namespace skein::storage::search {

struct PlanTerm {
  enum class Form : uint8_t {
    kWritten,     // the word of the query, or a word or tag that matches its pattern
    kStem,        // the entry for all words that have the stem
    kStemAsWord,  // the stem, where a document uses it as a word
  };

  std::string text;
  TermId id = kNoTerm;
  Form form = Form::kWritten;
};

struct PlanNode {
  const FieldMask& FieldsOf(const PlanTerm& term) const {
    return term.form == PlanTerm::Form::kWritten ? node->text_fields : stemmed_fields;
  }
  // Whether `matched` is set. Scores and positions come only from the parts of a query that a document matches, and for
  // these nodes the document's terms do not tell whether it does.
  bool KeepsMatches() const { return has_text ? node->kind == QueryNode::Kind::kAnd : has_score; }

  const QueryNode* node = nullptr;
  std::vector<PlanNode> children;
  // The order is the same on every shard, so that scores are rounded in the same way.
  std::vector<PlanTerm> terms;
  FieldMask stemmed_fields;
  bool has_text = false;   // The node contains words outside negations.
  bool has_score = false;  // The node contains words or weights outside negations.
  DocSet matched;
};

// If the budget fails, the plan is incomplete.
PlanNode PlanQuery(const QueryNode& root, const QueryContext& context, QueryMemory& memory);

// Returns the reader's documents that have one of the keys.
DocSet DocumentsOfKeys(std::span<const std::string> keys, const QueryContext& context);

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_QUERY_PLAN_H_

#include "storage/search/query/query.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "fmt/format.h"
#include "storage/search/query/condition_parser.h"
#include "storage/search/query/query_arguments.h"
#include "storage/search/query/query_pieces.h"
#include "storage/search/query/query_scanner.h"
#include "storage/search/text/word_splitter.h"

namespace skein::storage::search {
namespace {

// A recursive-descent parser for the grammar in README.md. A null node stands for stop words, which are left out of
// the expression that contains them.
class QueryParser {
 public:
  QueryParser(const Definition& definition, std::string_view text, const QueryOptions& options)
      : definition_(definition),
        options_(options),
        in_(text, options),
        conditions_(definition, in_, query_.distance_names) {
    for (size_t id = 0; id < definition.fields.size(); ++id) {
      const Field& field = definition.fields[id];
      if (field.type != FieldType::kText) continue;
      allowed_[id] = options.in_fields.empty();
      stemmed_[id] = !field.no_stem && !options.verbatim;
      with_empty_[id] = field.index_empty;
    }
    for (const std::string_view name : options.in_fields) {
      const std::optional<FieldId> id = definition.FindField(name);
      if (id && definition.fields[*id].type == FieldType::kText) {
        allowed_.set(*id);
      } else {
        in_.Fail(fmt::format("INFIELDS names `{}`, which is not a TEXT field", QueryExcerpt(name)));
      }
    }
    fields_ = allowed_;
  }

  absl::StatusOr<Query> Parse() && {
    if (AtOperand()) {
      query_.root = Expression();
      if (in_.AtArrow('[')) query_.knn = conditions_.Knn();
    }
    in_.SkipSeparators();
    if (!in_.done()) in_.SyntaxError();
    if (!in_.status().ok()) return in_.status();
    if (!query_.root) query_.root = std::make_unique<QueryNode>(Kind::kNothing);
    if (options_.in_keys) query_.in_keys.emplace(options_.in_keys->begin(), options_.in_keys->end());
    query_.dialect = in_.dialect();
    return std::move(query_);
  }

 private:
  using Kind = QueryNode::Kind;
  using Node = std::unique_ptr<QueryNode>;
  using Piece = QueryPiece;
  using Rule = Node (QueryParser::*)();

  bool AtOperand() {
    in_.SkipSeparators();
    return !in_.done() && !in_.AtAnyOf(")[]{}|:;=");
  }

  bool TakeBar() {
    in_.SkipSeparators();
    return in_.Take("|");
  }

  Node Combine(Kind kind, std::vector<Node> children) {
    std::erase(children, nullptr);
    if (children.empty()) return nullptr;
    if (children.size() == 1 && (kind == Kind::kAnd || kind == Kind::kOr)) return std::move(children.front());
    Node node = std::make_unique<QueryNode>(kind);
    node->children = std::move(children);
    node->slop = options_.slop;
    node->in_order = options_.in_order;
    return node;
  }

  Node Union(Rule rule) {
    std::vector<Node> children;
    do {
      children.push_back((this->*rule)());
    } while (TakeBar());
    return Combine(Kind::kOr, std::move(children));
  }

  Node Intersection(Rule rule, std::string_view ends_before = "") {
    std::vector<Node> children;
    do {
      children.push_back((this->*rule)());
    } while (AtOperand() && !in_.AtAnyOf(ends_before));
    return Combine(Kind::kAnd, std::move(children));
  }

  // Every recursion passes through here. Dialect 1 gives most operators a longer operand than dialect 2 does.
  Node Nested(Rule in_dialect_1, Rule in_dialect_2) {
    if (depth_ > kMaxQueryDepth) {
      in_.FailAt(in_.offset(), fmt::format("The query exceeds {} levels of nesting", kMaxQueryDepth));
      return nullptr;
    }
    ++depth_;
    Node node = (this->*(in_.dialect() == 1 ? in_dialect_1 : in_dialect_2))();
    --depth_;
    return node;
  }

  Node Expression() { return Nested(&QueryParser::AllOfUnions, &QueryParser::AnyOfIntersections); }
  Node AnyOfIntersections() { return Union(&QueryParser::AllOfOperands); }
  Node AllOfOperands() { return Intersection(&QueryParser::Operand); }
  Node AllOfUnions() { return Intersection(&QueryParser::AnyOfOperands); }
  Node AnyOfOperands() { return Union(&QueryParser::Operand); }
  Node NegatedUnions() { return Intersection(&QueryParser::AnyOfOperands, "-~\""); }
  Node OptionalUnions() { return Intersection(&QueryParser::AnyOfOperands, "~"); }

  Node Operand() {
    Node node = Primary();
    while (in_.AtArrow('{')) {
      const Node unused = node ? nullptr : std::make_unique<QueryNode>(Kind::kNothing);
      conditions_.Attributes(node ? *node : *unused);
    }
    return node;
  }

  Node Primary() {
    in_.SkipSeparators();
    if (in_.Take("(")) {
      Node node = Expression();
      in_.Expect(")");
      return node;
    }
    if (in_.AtNegation() && in_.Take("-")) return Unary(Kind::kNot, &QueryParser::NegatedUnions, &QueryParser::Operand);
    if (in_.Take("~")) return Unary(Kind::kOptional, &QueryParser::OptionalUnions, &QueryParser::Operand);
    if (in_.Peek() == '@') return FieldCondition();
    if (in_.TakeFunction("ismissing")) return conditions_.Missing();
    if (in_.AtQuote()) return Phrase();
    if (in_.dialect() >= 2 || !in_.AtPlainWord()) return Term();
    std::vector<Node> words;
    for (; in_.AtPlainWord(); in_.SkipSeparators()) words.push_back(Term());
    return Combine(Kind::kAnd, std::move(words));
  }

  Node Unary(Kind kind, Rule in_dialect_1, Rule in_dialect_2) {
    in_.CountClause();
    std::vector<Node> operand;
    operand.push_back(Nested(in_dialect_1, in_dialect_2));
    if (kind == Kind::kOptional && !operand.back()) operand.back() = std::make_unique<QueryNode>(Kind::kNothing);
    return Combine(kind, std::move(operand));
  }

  Node FieldCondition() {
    std::vector<FieldMention> mentions;
    do {
      mentions.push_back(conditions_.Mention());
    } while (in_.Take("|"));
    const bool single = mentions.size() == 1;
    if (single && in_.AtAnyOf("<>=!")) return conditions_.Comparison(mentions.front());
    in_.Expect(":");
    if (single && in_.Take("{")) return conditions_.Tags(mentions.front());
    if (single && in_.Take("[")) return conditions_.Bracketed(mentions.front());

    const FieldMask outer = std::exchange(fields_, {});
    for (const FieldMention& field : mentions) {
      if (conditions_.HasType(field, FieldType::kText)) fields_[*field.id] = allowed_[*field.id];
    }
    Node node = Nested(&QueryParser::AnyOfOperands, &QueryParser::Operand);
    fields_ = outer;
    return node;
  }

  Node InSequence(std::vector<Node> words) {
    Node node = Combine(Kind::kAnd, std::move(words));
    if (node) {
      node->slop = 0;
      node->in_order = true;
    }
    return node;
  }

  Node Phrase() {
    const size_t offset = in_.offset();
    const std::string text = in_.QuotedWithParameters(/*escapes=*/false);
    if (text.empty()) return EmptyText(offset);
    std::vector<Node> words;
    const auto add = [&](const Word& word) {
      if (in_.status().ok()) words.push_back(Text({.text = std::string(word.text)}));
    };
    ForEachWord(text, definition_.spelling(), add, options_.keep_stop_words ? nullptr : &definition_.stop_words);
    const bool has_words = !words.empty() || !Split(text).empty();
    return has_words ? InSequence(std::move(words)) : std::make_unique<QueryNode>(Kind::kNothing);
  }

  Node Term() {
    const size_t offset = in_.offset();
    if (in_.Peek() == '*' && !in_.AtWord(1) && in_.Peek(1) != '$') {
      in_.TakeCharacter();
      in_.CountClause();
      return std::make_unique<QueryNode>(Kind::kAll);
    }
    const bool is_parameter = in_.Peek() == '$';
    TermPattern pattern = in_.AtWildcard() ? in_.Wildcard() : in_.Peek() == '%' ? Fuzzy() : Affixed();
    in_.CheckPattern(pattern, offset);
    if (pattern.kind == TermPattern::Kind::kWildcard) return Wildcard(std::move(pattern), offset);
    if (pattern.text.empty() && pattern.kind == TermPattern::Kind::kExact) return EmptyText(offset);
    const bool open_start = pattern.kind == TermPattern::Kind::kSuffix || pattern.kind == TermPattern::Kind::kInfix;
    const std::vector<Piece> pieces = (open_start ? SplitEndOfTerm : SplitTerm)(pattern.text, definition_.spelling());
    // Punctuation means nothing in a query. However, a user's input that has no words must not match everything.
    if (pieces.empty() && pattern.kind == TermPattern::Kind::kExact && !is_parameter) return nullptr;
    std::vector<Node> readings;
    readings.push_back(WordsWithSynonyms(pattern, pieces));
    if (pattern.kind == TermPattern::Kind::kPrefix) {
      // A stop word is not searched for, so a reading that makes up another one would lose a part of the text.
      const auto is_stop_word = [this](const Piece& piece) { return IsStopWord(piece.accented); };
      ForEachOtherLastWord(pattern.text, pieces, definition_.spelling(), [&](std::span<const Piece> other) {
        if (in_.status().ok() &&
            std::ranges::count_if(other, is_stop_word) <= std::ranges::count_if(pieces, is_stop_word))
          readings.push_back(WordsWithSynonyms(pattern, other));
      });
    }
    // A document may have escaped the punctuation, and so have all of this as one word.
    const bool had_text = !pattern.text.empty();
    pattern.text = NormalizeWord(is_parameter ? pattern.text : UnescapeQueryText(pattern.text), definition_.spelling());
    if (had_text && pattern.text.empty()) return std::make_unique<QueryNode>(Kind::kNothing);  // It was invisible.
    if (pieces.empty() || (std::ranges::any_of(pattern.text, IsWordSeparator) && pattern.text != pieces.front().text))
      readings.push_back(Text(std::move(pattern)));
    return Combine(Kind::kOr, std::move(readings));
  }

  std::vector<Piece> Split(std::string_view text) const { return SplitTerm(text, definition_.spelling()); }

  // All the pieces must occur, and those that do not stand apart in sequence. An asterisk applies to the
  // piece next to it. `follows` says that the caller requires some earlier words.
  Node Words(const TermPattern& whole, std::span<const Piece> pieces, bool follows = false) {
    using enum TermPattern::Kind;
    std::vector<Node> all, adjacent;
    const Piece* previous = nullptr;  // the last one that is no stop word
    for (const Piece& piece : pieces) {
      if (piece.stands_apart) all.push_back(InSequence(std::exchange(adjacent, {})));
      const bool open_start = &piece == &pieces.front() && (whole.kind == kSuffix || whole.kind == kInfix);
      const bool open_end = &piece == &pieces.back() && (whole.kind == kPrefix || whole.kind == kInfix);
      const TermPattern::Kind kind = whole.kind == kFuzzy ? kFuzzy : AffixPatternKind(open_start, open_end);
      if ((kind == kFuzzy || kind == kSuffix) && pieces.size() > 1 && IsStopWord(piece.accented)) continue;
      Node node = Text({piece.is_ordinary ? kind : kExact, piece.text, whole.edits});
      if (node->patterns.front().kind == kExact) {
        if (IsStopWord(piece.accented)) continue;
        if ((fields_ & stemmed_).any()) node->stems = StemsOf(piece);
      } else if (kind == kPrefix && (follows || previous != nullptr) && MayBecomeStopWord(piece)) {
        std::vector<Node> operand;
        operand.push_back(std::move(node));
        all.push_back(Combine(Kind::kOptional, std::move(operand)));
        continue;
      }
      // A document has a gap where it had stop words between two ideographs.
      if (!adjacent.empty() && !piece.is_ordinary && !previous->is_ordinary && (&piece - 1)->is_ordinary)
        adjacent.push_back(Text({.text = std::string(kGapWord)}));
      adjacent.push_back(std::move(node));
      previous = &piece;
    }
    all.push_back(InSequence(std::move(adjacent)));
    return Combine(Kind::kAnd, std::move(all));
  }

  std::vector<std::string> StemsOf(const Piece& piece) const {
    const Stems stems = Stems::Of(piece.text, piece.accented, options_.language.value_or(definition_.language));
    return stems.accented.empty() ? std::vector{stems.plain} : std::vector{stems.plain, stems.accented};
  }

  // Whether a user who has typed this much may be typing a word that no document has in its index.
  bool MayBecomeStopWord(const Piece& piece) const {
    if (!piece.stands_apart) return IsStopWord(piece.accented);
    return !options_.keep_stop_words && definition_.stop_words.AnyBeginsWith(piece.accented, definition_.accents);
  }

  // It is the same for all the spellings of a term that have the same pieces.
  static std::string SynonymKey(std::span<const Piece> pieces) {
    std::string key;
    for (const Piece& piece : pieces) key.append(key.empty() ? "" : piece.stands_apart ? " " : "-").append(piece.text);
    return key;
  }

  const std::multimap<std::string, std::string>& GroupsOfTerms() {
    SynonymLookup& lookup = *definition_.synonym_lookup;
    absl::call_once(lookup.filled, [&] {
      for (const auto& [group, terms] : definition_.synonyms) {
        for (const std::string& term : terms) lookup.groups.emplace(SynonymKey(Split(term)), group);
      }
    });
    return lookup.groups;
  }

  Node RunOrSynonyms(std::span<const Piece> run) {
    const std::string written = SynonymKey(run);
    std::vector<Node> readings;
    readings.push_back(Words({}, run));
    if (readings.back() == nullptr) return nullptr;  // A stop word has no synonyms.
    std::set<std::string_view> seen;
    for (auto [group, last] = GroupsOfTerms().equal_range(written); group != last; ++group) {
      for (const std::string& term : definition_.synonyms.at(group->second)) {
        if (!seen.insert(term).second) continue;
        std::vector<Piece> phrase = Split(term);
        if (SynonymKey(phrase) == written) continue;
        for (Piece& piece : phrase) piece.stands_apart = false;
        readings.push_back(Words({}, phrase));
      }
    }
    return Combine(Kind::kOr, std::move(readings));
  }

  // Each run of adjacent pieces may be replaced with a synonym, unless it ends with a prefix.
  Node WordsWithSynonyms(const TermPattern& whole, std::span<const Piece> pieces) {
    const bool is_prefix = whole.kind == TermPattern::Kind::kPrefix;
    if ((whole.kind != TermPattern::Kind::kExact && !is_prefix) || options_.verbatim || definition_.synonyms.empty())
      return Words(whole, pieces);
    std::vector<Node> all;
    for (auto begin = pieces.begin(), end = begin; begin != pieces.end() && in_.status().ok(); begin = end) {
      end = std::find_if(begin + 1, pieces.end(), [](const Piece& piece) { return piece.stands_apart; });
      Node node = is_prefix && end == pieces.end() ? Words(whole, {begin, end}, /*follows=*/!all.empty())
                                                   : RunOrSynonyms({begin, end});
      if (node) all.push_back(std::move(node));
    }
    return Combine(Kind::kAnd, std::move(all));
  }

  Node Wildcard(TermPattern pattern, size_t offset) {
    if (!std::ranges::all_of(Split(pattern.text), &Piece::is_ordinary))
      in_.FailAt(offset, "Syntax error", "Chinese, Japanese and Korean text is found anywhere without a wildcard");
    pattern.text = NormalizeWord(pattern.text, definition_.spelling());
    return Text(std::move(pattern));
  }

  TermPattern Affixed() {
    const bool leading_star = in_.TakeAdjacent('*');
    std::string word = in_.TextOrParameter();
    return {.kind = AffixPatternKind(leading_star, in_.TakeAdjacent('*')), .text = std::move(word)};
  }

  TermPattern Fuzzy() {
    TermPattern pattern{.kind = TermPattern::Kind::kFuzzy};
    while (pattern.edits < 3 && in_.Take("%")) ++pattern.edits;
    in_.SkipSpace();
    pattern.text = in_.TextOrParameter();
    for (int i = 0; i < pattern.edits; ++i) in_.Expect("%");
    return pattern;
  }

  Node EmptyText(size_t offset) {
    if ((fields_ & with_empty_).none())
      in_.FailAt(offset, "An empty value requires defining the field with 'INDEXEMPTY'");
    return Text({});
  }

  Node Text(TermPattern pattern) {
    in_.CountClause();
    Node node = std::make_unique<QueryNode>(Kind::kText);
    node->patterns.push_back(std::move(pattern));
    node->text_fields = fields_;
    return node;
  }

  bool IsStopWord(std::string_view word) const {
    return !options_.keep_stop_words && definition_.stop_words.Contains(word, definition_.accents);
  }

  const Definition& definition_;
  const QueryOptions& options_;
  Query query_;
  QueryScanner in_;
  ConditionParser conditions_;
  FieldMask allowed_, stemmed_, with_empty_;
  FieldMask fields_;  // the fields to which the next word applies
  size_t depth_ = 0;
};

size_t FieldsNeededBy(const QueryNode& node) {
  size_t needed = 1 + (node.vector ? node.vector->field : node.field);
  while ((node.text_fields >> needed).any()) ++needed;
  for (const auto& child : node.children) needed = std::max(needed, FieldsNeededBy(*child));
  return needed;
}

size_t QueryNodeMemory(const QueryNode& node) {
  size_t bytes = sizeof(node);
  for (const std::string& stem : node.stems) bytes += sizeof(std::string) + stem.size();
  if (node.vector) bytes += sizeof(VectorClause) + node.vector->vector.size();
  for (const TermPattern& pattern : node.patterns) bytes += sizeof(pattern) + pattern.text.size();
  for (const auto& child : node.children) bytes += sizeof(child) + QueryNodeMemory(*child);
  return bytes;
}

}  // namespace

bool QueryNode::HasScoredText() const {
  if (kind == Kind::kNot) return false;
  return kind == Kind::kText ||
         std::any_of(children.begin(), children.end(), [](const auto& child) { return child->HasScoredText(); });
}

size_t Query::fields_needed() const {
  const size_t needed = FieldsNeededBy(*root);
  return knn ? std::max<size_t>(needed, knn->field + 1) : needed;
}

size_t Query::memory() const {
  size_t bytes = QueryNodeMemory(*root) + (knn ? knn->vector.size() : 0);
  for (const std::string& name : distance_names) bytes += sizeof(std::string) + name.size();
  if (!in_keys) return bytes;
  for (const std::string& key : *in_keys) bytes += sizeof(std::string) + key.size();
  return bytes;
}

absl::StatusOr<Query> ParseQuery(const Definition& definition, std::string_view text, const QueryOptions& options) {
  return QueryParser(definition, text, options).Parse();
}

}  // namespace skein::storage::search

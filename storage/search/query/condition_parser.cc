#include "storage/search/query/condition_parser.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/ascii.h"
#include "fmt/format.h"
#include "storage/search/index/geo.h"
#include "storage/search/query/query_arguments.h"

namespace skein::storage::search {

FieldMention ConditionParser::Mention() {
  const size_t offset = in_.SkipSpace();
  in_.CountClause();
  in_.TakeAdjacent('@');
  const std::optional<FieldId> id = definition_.FindField(in_.Word());
  if (!id && in_.dialect() >= 2) in_.FailAt(offset, "Unknown field");
  return {offset, id};
}

bool ConditionParser::HasType(const FieldMention& field, FieldType type) {
  if (field.id && definition_.fields[*field.id].type == type) return true;
  if (in_.dialect() >= 2) in_.FailAt(field.offset, fmt::format("Expected a {} field", FieldTypeName(type)));
  return false;
}

std::unique_ptr<QueryNode> ConditionParser::OnField(QueryNode node, const FieldMention& field, FieldType type) {
  if (!HasType(field, type)) return std::make_unique<QueryNode>(QueryNode::Kind::kNothing);
  node.field = *field.id;
  return std::make_unique<QueryNode>(std::move(node));
}

std::unique_ptr<QueryNode> ConditionParser::Tags(const FieldMention& field) {
  const Field* schema = HasType(field, FieldType::kTag) ? &definition_.fields[*field.id] : nullptr;
  QueryNode node(QueryNode::Kind::kTags);
  do {
    const size_t offset = in_.SkipSpace();
    in_.CountClause();
    TermPattern& tag = node.patterns.emplace_back(Tag());
    in_.CheckPattern(tag, offset);
    if (schema == nullptr) continue;
    if (!schema->case_sensitive) tag.text = NormalizeTag(tag.text, definition_.spelling());
    if (tag.kind == TermPattern::Kind::kExact && tag.text.empty() && !schema->index_empty) {
      in_.FailAt(offset, "An empty value requires defining the field with 'INDEXEMPTY'");
    }
  } while (in_.Take("|"));
  in_.Expect("}");
  return OnField(std::move(node), field, FieldType::kTag);
}

TermPattern ConditionParser::Tag() {
  if (in_.AtWildcard()) return in_.Wildcard();
  const bool leading_star = in_.TakeAdjacent('*');
  std::string text = in_.AtQuote()       ? UnescapeQueryText(in_.QuotedWithParameters(/*escapes=*/true))
                           : in_.AtParameter() ? in_.WordOrParameter()
                                         : UnquotedTag();
  return {.kind = AffixPatternKind(leading_star, in_.TakeAdjacent('*')), .text = std::move(text)};
}

// Spaces within the tag, and punctuation that is not an operator, need no escape.
std::string ConditionParser::UnquotedTag() {
  std::string tag;
  size_t trimmed = 0;
  while (!in_.done() && (!in_.AtAnyOf("{}[]()|*-~@%:;\"$") || in_.AtNumber())) {
    const bool escaped = in_.TakeAdjacent('\\');
    tag += in_.TakeCharacter();
    if (escaped || !absl::ascii_isspace(tag.back())) trimmed = tag.size();
  }
  tag.resize(trimmed);
  if (tag.empty()) in_.SyntaxError();
  return tag;
}

double ConditionParser::Bound(bool* exclusive) {
  *exclusive = in_.Take("(");
  const double number = in_.Number();
  in_.Take(",");
  return number;
}

double ConditionParser::NonNegative(std::string_view name) {
  const size_t offset = in_.SkipSpace();
  const double number = in_.Number();
  if (number < 0) in_.FailAt(offset, "Syntax error", fmt::format("{} must not be negative", name));
  return number;
}

std::unique_ptr<QueryNode> ConditionParser::Bracketed(const FieldMention& field) {
  if (in_.TakeKeyword("VECTOR_RANGE")) return VectorRange(field);
  const size_t offset = in_.offset();
  for (const std::string_view relation : {"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"}) {
    if (in_.TakeKeyword(relation)) in_.FailAt(offset, "GEOSHAPE queries are not supported");
  }
  QueryNode node(QueryNode::Kind::kRange);
  NumberRange& range = node.range;
  range.min = range.max = Bound(&range.exclude_min);
  if (range.exclude_min || !in_.Take("]")) {
    range.max = Bound(&range.exclude_max);
    if (in_.Peek() != ']' && !range.exclude_min && !range.exclude_max) return Radius(field, {range.min, range.max});
    in_.Expect("]");
  }
  return OnField(std::move(node), field, FieldType::kNumeric);
}

std::unique_ptr<QueryNode> ConditionParser::Radius(const FieldMention& field, GeoPoint center) {
  QueryNode node(QueryNode::Kind::kRadius);
  node.center = center;
  const double radius = NonNegative("the radius");
  in_.Take(",");
  const size_t offset = in_.SkipSpace();
  const std::optional<double> unit = MetersPerQueryUnit(in_.Value());
  if (!unit) in_.FailAt(offset, "Syntax error", "the unit must be m, km, mi or ft");
  node.meters = radius * unit.value_or(1);
  if (!IsValidPoint(center)) in_.FailAt(field.offset, "Invalid longitude or latitude");
  in_.Expect("]");
  return OnField(std::move(node), field, FieldType::kGeo);
}

std::unique_ptr<QueryNode> ConditionParser::Comparison(const FieldMention& field) {
  QueryNode node(QueryNode::Kind::kRange);
  node.range = {.min = -HUGE_VAL, .max = HUGE_VAL};
  const bool unequal = in_.Take("!=");
  if (unequal || in_.Take("==")) {
    node.range.min = node.range.max = in_.Number();
  } else if (in_.Take(">")) {
    node.range.exclude_min = !in_.TakeAdjacent('=');
    node.range.min = in_.Number();
  } else {
    in_.Expect("<");
    node.range.exclude_max = !in_.TakeAdjacent('=');
    node.range.max = in_.Number();
  }
  auto condition = OnField(std::move(node), field, FieldType::kNumeric);
  if (!unequal) return condition;
  auto negation = std::make_unique<QueryNode>(QueryNode::Kind::kNot);
  negation->children.push_back(std::move(condition));
  return negation;
}

std::unique_ptr<QueryNode> ConditionParser::Missing() {
  const FieldMention field = Mention();
  if (!field.id || !definition_.fields[*field.id].index_missing) {
    in_.FailAt(field.offset, "'ismissing' requires defining the field with 'INDEXMISSING'");
  }
  in_.Expect(")");
  auto node = std::make_unique<QueryNode>(QueryNode::Kind::kMissing);
  node->field = field.id.value_or(0);
  return node;
}

std::unique_ptr<QueryNode> ConditionParser::VectorRange(const FieldMention& field) {
  if (in_.dialect() < 2) in_.FailAt(field.offset, "Syntax error", "VECTOR_RANGE requires DIALECT 2");
  auto node = std::make_unique<QueryNode>(QueryNode::Kind::kVectorRange);
  node->vector = std::make_unique<VectorClause>();
  // Only the distances of the inner product can be negative.
  const bool is_signed = field.id && definition_.fields[*field.id].vector.metric == VectorMetric::kInnerProduct;
  node->vector->radius = is_signed ? in_.Number() : NonNegative("the radius");
  QueryVector(field, *node->vector);
  in_.Expect("]");
  return node;
}

VectorClause ConditionParser::Knn() {
  const size_t start = in_.SkipSpace();
  if (in_.dialect() < 2) in_.FailAt(start, "Syntax error", "KNN requires DIALECT 2");
  in_.Expect("=>");
  in_.Expect("[");
  if (!in_.TakeKeyword("KNN")) in_.SyntaxError();
  VectorClause clause;
  clause.k = in_.Integer("the number of neighbours", 0, kMaxSearchResults);
  QueryVector(Mention(), clause);
  while (in_.status().ok() && !in_.Take("]")) {
    const size_t offset = in_.offset();
    const std::string name = absl::AsciiStrToLower(in_.Word());
    if (!VectorAttribute(name == "as" ? "yield_distance_as" : name, clause))
      in_.FailAt(offset, "Unsupported attribute");
  }
  if (in_.AtArrow('{')) AttributeList(nullptr, &clause);
  if (in_.status().ok() && !clause.distance)
    NameDistance(fmt::format("__{}_score", definition_.fields[clause.field].name), start, clause);
  return clause;
}

// The vector is checked here, so that an invalid one is an error even if the other conditions match nothing.
void ConditionParser::QueryVector(const FieldMention& field, VectorClause& clause) {
  if (!HasType(field, FieldType::kVector)) return;
  const size_t offset = in_.SkipSpace();
  if (!in_.AtParameter()) in_.FailAt(offset, "Syntax error", "the vector must be a parameter");
  clause.field = *field.id;
  clause.vector = in_.WordOrParameter();
  const VectorSpec& spec = definition_.fields[clause.field].vector;
  if (clause.vector.size() != VectorBytes(spec)) {
    in_.Fail(fmt::format(
        "Error parsing vector similarity query: query vector blob size ({}) does not match index's expected size ({}).",
        clause.vector.size(), VectorBytes(spec)));
  } else if (!ValidateVector(spec, clause.vector).ok()) {
    in_.Fail("Error parsing vector similarity query: the query vector contains NaN or an infinity.");
  }
}

void ConditionParser::Attributes(QueryNode& node) { AttributeList(&node, node.vector.get()); }

void ConditionParser::AttributeList(QueryNode* node, VectorClause* clause) {
  in_.Expect("=>");
  in_.Expect("{");
  while (in_.Take("$")) {
    const size_t offset = in_.offset() - 1;
    const std::string name = absl::AsciiStrToLower(in_.Word());
    in_.Expect(":");
    const bool known =
        (node != nullptr && NodeAttribute(name, *node)) || (clause != nullptr && VectorAttribute(name, *clause));
    if (!known) in_.FailAt(offset, "Unsupported attribute");
    if (!in_.Take(";")) break;
  }
  in_.Expect("}");
}

bool ConditionParser::NodeAttribute(std::string_view name, QueryNode& node) {
  const size_t offset = in_.SkipSpace();
  if (name == "weight") {
    node.weight = NonNegative("$weight");
    if (*node.weight > kMaxQueryWeight) in_.FailAt(offset, fmt::format("$weight exceeds {}", kMaxQueryWeight));
  } else if (name == "slop") {
    node.slop.reset();
    if (!in_.TakeKeyword("-1")) node.slop = in_.Integer("$slop", 0, UINT32_MAX);
  } else if (name == "inorder") {
    const std::string value = absl::AsciiStrToLower(in_.Value());
    node.in_order = value == "true" || value == "1";
    if (!node.in_order && value != "false" && value != "0")
      in_.FailAt(offset, "Syntax error", "$inorder must be true or false");
  } else {
    return false;
  }
  return true;
}

bool ConditionParser::VectorAttribute(std::string_view name, VectorClause& clause) {
  const size_t offset = in_.SkipSpace();
  if (name == "yield_distance_as") {
    NameDistance(in_.Value(), offset, clause);
  } else if (name == "ef_runtime") {
    clause.ef_runtime = in_.Integer("EF_RUNTIME", 1, kMaxSearchResults);
  } else if (name == "epsilon") {
    clause.epsilon = NonNegative("EPSILON");
    if (std::isinf(*clause.epsilon)) in_.FailAt(offset, "Syntax error", "EPSILON must be finite");
  } else if (name == "batch_size") {
    in_.Integer("BATCH_SIZE", 1, UINT32_MAX);  // A filtered walk needs no batches.
  } else if (name == "hybrid_policy") {
    const std::string policy = absl::AsciiStrToLower(in_.Value());
    if (policy != "adhoc_bf" && policy != "batches")
      in_.FailAt(offset, "Syntax error", "HYBRID_POLICY must be ADHOC_BF or BATCHES");
    clause.strategy = policy == "batches" ? VectorStrategy::kWalk : VectorStrategy::kScan;
  } else {
    return false;
  }
  return true;
}

void ConditionParser::NameDistance(std::string name, size_t offset, VectorClause& clause) {
  if (clause.distance) in_.FailAt(offset, "The distance is named twice");
  if (definition_.FindField(name) || std::count(distance_names_.begin(), distance_names_.end(), name) > 0) {
    in_.FailAt(offset, fmt::format("Property `{}` already exists", QueryExcerpt(name)));
  }
  if (distance_names_.size() == kMaxQueryDistances)
    in_.FailAt(offset, fmt::format("The query yields more than {} distances", kMaxQueryDistances));
  clause.distance = distance_names_.size();
  distance_names_.push_back(std::move(name));
}

}  // namespace skein::storage::search

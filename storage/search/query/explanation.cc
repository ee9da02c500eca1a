#include "storage/search/query/explanation.h"

#include <string_view>

#include "fmt/format.h"
#include "storage/search/query/query_evaluation.h"

namespace skein::storage::search {
namespace {

std::string DescribePattern(const TermPattern& pattern) {
  using enum TermPattern::Kind;
  const std::string edits(pattern.kind == kFuzzy ? pattern.edits : 0, '%');
  if (pattern.kind == kWildcard) return fmt::format("w'{}'", pattern.text);
  return fmt::format("{0}{1}\"{2}\"{3}{0}", edits, pattern.kind == kSuffix || pattern.kind == kInfix ? "*" : "",
                     pattern.text, pattern.kind == kPrefix || pattern.kind == kInfix ? "*" : "");
}

std::string DescribeText(const Definition& definition, const QueryNode& node) {
  std::string fields;
  bool all = true;
  for (size_t id = 0; id < definition.fields.size(); ++id) {
    if (node.text_fields[id]) fields.append(fields.empty() ? "@" : "|").append(definition.fields[id].name);
    all &= node.text_fields[id] || definition.fields[id].type != FieldType::kText;
  }
  std::string stems;
  for (const std::string& stem : node.stems) stems += fmt::format(" STEM \"{}\"", stem);
  return fmt::format("TEXT {}{}{}", all ? "" : fields + " ", DescribePattern(node.patterns.front()), stems);
}

std::string DescribeNode(const Definition& definition, const QueryNode& node) {
  using enum QueryNode::Kind;
  const Field& field = definition.fields[node.vector ? node.vector->field : node.field];
  const std::string name = fmt::format("@{}{}", field.name, field.no_index ? " (NOINDEX, so nothing matches)" : "");
  switch (node.kind) {
    case kAll:
      return "ALL";
    case kNothing:
      break;
    case kAnd:
      if (node.slop == 0u && node.in_order) return "PHRASE";
      return fmt::format("INTERSECT{}{}", node.slop ? fmt::format(" SLOP {}", *node.slop) : "",
                         node.in_order ? " INORDER" : "");
    case kOr:
      return "UNION";
    case kNot:
      return "NOT";
    case kOptional:
      return "OPTIONAL";
    case kText:
      return DescribeText(definition, node);
    case kTags: {
      std::string text = "TAG " + name;
      for (const TermPattern& pattern : node.patterns) text += " " + DescribePattern(pattern);
      return text;
    }
    case kRange:
      return fmt::format("NUMERIC {} {} {} {} {}", node.range.min, node.range.exclude_min ? "<" : "<=", name,
                         node.range.exclude_max ? "<" : "<=", node.range.max);
    case kRadius:
      return fmt::format("GEO {} within {} m of {},{}", name, node.meters, node.center.longitude, node.center.latitude);
    case kMissing:
      return "ISMISSING " + name;
    case kVectorRange:
      return fmt::format("VECTOR_RANGE {} within {}", name, node.vector->radius);
  }
  return "NOTHING (only stop words or punctuation, or an unknown field)";
}

void ForEachPart(const QueryNode& node, size_t depth, absl::FunctionRef<void(const QueryNode&, size_t depth)> visit) {
  visit(node, depth);
  for (const auto& child : node.children) ForEachPart(*child, depth + 1, visit);
}

}  // namespace

std::vector<std::string> ExplainQuery(const Definition& definition, const Query& query) {
  constexpr size_t kLongestLine = 1000;
  std::vector<std::string> lines;
  ForEachPart(*query.root, 0, [&](const QueryNode& node, size_t depth) {
    std::string text = DescribeNode(definition, node);
    if (text.size() > kLongestLine) text = text.substr(0, text.rfind(' ', kLongestLine)) + " ...";
    lines.push_back(std::string(2 * depth, ' ') + text + (node.weight ? fmt::format(" WEIGHT {}", *node.weight) : ""));
  });
  if (query.knn)
    lines.push_back(fmt::format("KNN {} @{} among these", query.knn->k, definition.fields[query.knn->field].name));
  return lines;
}

QueryProfile QueryProfile::Of(const Query& query, const QueryContext& context) {
  QueryProfile profile;
  const auto measure = [&](const QueryNode& root, const VectorClause* knn) {
    const uint64_t before = context.budget.work();
    const uint64_t matches = context.budget.ok() ? QueryEvaluation(query, root, knn, context).matches().size() : 0;
    return Part{matches, context.budget.work() - before};
  };
  profile.documents = measure(QueryNode(QueryNode::Kind::kAll), nullptr).matches;
  ForEachPart(*query.root, 0, [&](const QueryNode& node, size_t) { profile.parts.push_back(measure(node, nullptr)); });
  if (query.knn) profile.parts.push_back(measure(*query.root, &*query.knn));
  return profile;
}

std::string QueryProfile::Encode() const {
  PartEncoder out;
  out.Integer(documents);
  for (const auto& [matches, work] : parts) {
    out.Integer(matches);
    out.Integer(work);
  }
  return std::move(out).Finish();
}

bool QueryProfile::Merge(std::string_view bytes) {
  PartDecoder in(bytes);
  documents += in.Integer();
  for (auto& [matches, work] : parts) {
    matches += in.Integer();
    work += in.Integer();
  }
  return in.complete();
}

}  // namespace skein::storage::search

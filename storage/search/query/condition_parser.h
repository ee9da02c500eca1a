// Parses the parts of a query that do not nest: conditions on fields other than text, KNN and attributes.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_CONDITION_PARSER_H_
#define SKEIN_STORAGE_SEARCH_QUERY_CONDITION_PARSER_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/search/query/query.h"
#include "storage/search/query/query_scanner.h"

namespace skein::storage::search {

// A field as the query names it.
struct FieldMention {
  size_t offset = 0;
  std::optional<FieldId> id;
};

// Errors go to the scanner. A returned node is never null.
class ConditionParser {
 public:
  ConditionParser(const Definition& definition, QueryScanner& scanner, std::vector<std::string>& distance_names)
      : definition_(definition), in_(scanner), distance_names_(distance_names) {}

  // Reads the name of a field, with or without `@`.
  FieldMention Mention();
  // A missing field, or one of another type, is an error in dialect 2, and matches nothing in dialect 1.
  bool HasType(const FieldMention& field, FieldType type);

  // These methods start parsing after the opening bracket.
  std::unique_ptr<QueryNode> Tags(const FieldMention& field);
  std::unique_ptr<QueryNode> Bracketed(const FieldMention& field);
  std::unique_ptr<QueryNode> Missing();
  // Begins at the operator of a comparison such as `@price>=10`.
  std::unique_ptr<QueryNode> Comparison(const FieldMention& field);
  // These methods start parsing at the `=>` arrow.
  VectorClause Knn();
  void Attributes(QueryNode& node);

 private:
  std::unique_ptr<QueryNode> OnField(QueryNode node, const FieldMention& field, FieldType type);
  TermPattern Tag();
  std::string UnquotedTag();
  double Bound(bool* exclusive);
  double NonNegative(std::string_view name);
  std::unique_ptr<QueryNode> Radius(const FieldMention& field, GeoPoint center);
  std::unique_ptr<QueryNode> VectorRange(const FieldMention& field);
  void QueryVector(const FieldMention& field, VectorClause& clause);
  void AttributeList(QueryNode* node, VectorClause* clause);
  // These read the value of an attribute, or return false if they do not know its name.
  bool NodeAttribute(std::string_view name, QueryNode& node);
  bool VectorAttribute(std::string_view name, VectorClause& clause);
  void NameDistance(std::string name, size_t offset, VectorClause& clause);

  const Definition& definition_;
  QueryScanner& in_;
  std::vector<std::string>& distance_names_;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_CONDITION_PARSER_H_

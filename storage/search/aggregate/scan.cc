#include "storage/search/aggregate/scan.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "glog/logging.h"

namespace skein::storage::search::aggregate {
namespace {

Value FirstValueOf(const ColumnSource& source, const IndexReader& reader, const MatchList& matches, size_t match) {
  using enum ColumnSource::Kind;
  switch (source.kind) {
    case kKey:
      return Value::String(std::string(reader.KeyOf(matches.docs[match])));
    case kScore:
      return Value::Number(matches.scores[match]);
    case kDistance: {
      const double distance = matches.distances[source.position][match];
      return std::isnan(distance) ? Value() : Value::Number(distance);
    }
    case kIndexed:
    case kIndexedLowerCase: {
      const StoredValue stored = reader.ValueOf(matches.docs[match], static_cast<FieldId>(source.position));
      if (stored.kind == StoredValue::Kind::kMissing) break;
      if (stored.kind == StoredValue::Kind::kNumber) return Value::Number(stored.number);
      return Value::String(source.kind == kIndexed ? std::string(stored.text) : FoldCase(stored.text));
    }
    case kLoaded:
      break;
  }
  return Value();
}

}  // namespace

Scan::Next Scan::next() const {
  if (!budget_.ok()) return Next::kDone;
  if (!waiting_.empty()) return Next::kLoad;
  return started_ && changed_.empty() ? Next::kDone : Next::kReadIndex;
}

void Scan::FillRow(const IndexReader& reader, const MatchList& matches, size_t match, Row& row) {
  const Plan& plan = request_.plan;
  const DocId doc = matches.docs[match];
  row.rank.clear();
  if (const auto& knn = request_.query.knn)
    Value::Number(matches.distances[*knn->distance][match]).AppendOrdered(&row.rank);
  row.rank.append(reader.KeyOf(doc));
  if (!plan.load.empty() || !plan.output->content.empty()) {
    row.document.key = reader.KeyOf(doc);
    row.document.slot = reader.SlotOf(doc);
    row.document.version = reader.VersionOf(doc);
  }
  row.values.clear();
  row.values.resize(plan.stages[0].columns);
  QueryMemory memory(budget_);
  for (const ColumnSource& source : plan.sources) {
    row.values[source.column] = FirstValueOf(source, reader, matches, match);
    if (!memory.Add(row.values[source.column].memory())) return;
  }
}

void Scan::ReadIndex(const QueryContext& context) {
  DCHECK(&context.budget == &budget_ && waiting_.empty());
  // If a neighbour has changed, any other document may take its place, so KNN starts again.
  if (started_ && request_.query.knn) {
    pipeline_.Clear();
    ForgetChanged();
  }
  started_ = true;
  const absl::StatusOr<MatchList> matches = FindMatches(request_.query, context, request_.add_scores);
  if (!matches.ok()) return budget_.Fail(matches.status());
  Row row;
  for (size_t i = 0; i < matches->docs.size() && budget_.Spend(1); ++i) {
    if (!changed_.empty() && !changed_.contains(context.reader.KeyOf(matches->docs[i]))) continue;
    if (request_.plan.load.empty()) {
      FillRow(context.reader, *matches, i, row);
      pipeline_.Add(row);
    } else {
      FillRow(context.reader, *matches, i, waiting_.emplace_back());
      waiting_bytes_ += waiting_.back().memory();
      memory_.Set(waiting_bytes_ + changed_bytes_);
    }
  }
  ForgetChanged();
}

void Scan::ForgetChanged() {
  changed_.clear();
  changed_bytes_ = 0;
  memory_.Set(waiting_bytes_);
}

std::vector<DocumentRef> Scan::NextBatch(size_t most) const {
  std::vector<DocumentRef> batch(std::min(most, waiting_.size()));
  for (size_t i = 0; i < batch.size(); ++i) batch[i] = waiting_[i].document;
  return batch;
}

void Scan::Supply(std::span<std::optional<Content>> contents) {
  CHECK_LE(contents.size(), waiting_.size());
  for (std::optional<Content>& content : contents) {
    Row row = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_bytes_ -= row.memory();
    if (!content) {
      changed_bytes_ += row.memory();  // This is an upper bound.
      changed_.insert(std::move(row.document.key));
      continue;
    }
    memory_.Set(waiting_bytes_ + changed_bytes_);
    for (const ColumnSource& source : request_.plan.sources)
      if (source.kind == ColumnSource::Kind::kLoaded)
        row.values[source.column] = std::move(content->values[source.position]);
    pipeline_.Add(row);
  }
}

}  // namespace skein::storage::search::aggregate

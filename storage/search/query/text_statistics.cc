#include "storage/search/query/text_statistics.h"

#include <utility>

#include "storage/search/query/part_codec.h"

namespace skein::storage::search {
namespace {

constexpr uint64_t kTextStatisticsFormat = 1;

}  // namespace

void TextStatistics::Add(const TextStatistics& other) {
  documents += other.documents;
  total_length += other.total_length;
  for (const auto& [word, count] : other.words) words[word] += count;
  for (const auto& [stem, count] : other.stems) stems[stem] += count;
}

std::string TextStatistics::Encode() const {
  PartEncoder out;
  out.Integer(kTextStatisticsFormat);
  out.Integer(documents);
  out.Integer(total_length);
  for (const Counts* counts : {&words, &stems}) {
    out.Integer(counts->size());
    for (const auto& [term, count] : *counts) {
      out.String(term);
      out.Integer(count);
    }
  }
  return std::move(out).Finish();
}

absl::StatusOr<TextStatistics> TextStatistics::Decode(std::string_view bytes) {
  PartDecoder in(bytes);
  if (in.Integer() != kTextStatisticsFormat) in.Fail();
  TextStatistics statistics;
  statistics.documents = in.Integer();
  statistics.total_length = in.Integer();
  for (Counts* counts : {&statistics.words, &statistics.stems}) {
    for (size_t left = in.Count(2); left > 0 && in.ok(); --left) {
      const std::string_view term = in.String();
      if (!counts->emplace(term, in.Integer(statistics.documents)).second) in.Fail();
    }
  }
  if (!in.complete()) return absl::DataLossError("Another node sent malformed search statistics");
  return statistics;
}

}  // namespace skein::storage::search

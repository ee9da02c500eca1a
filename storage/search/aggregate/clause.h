// The clauses of FT.AGGREGATE as the client wrote them. They refer to the arguments of the command.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_CLAUSE_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_CLAUSE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace skein::storage::search::aggregate {

// The size of a pipeline includes each use of a parameter.
inline constexpr size_t kMaxClauses = 1024;
inline constexpr size_t kMaxColumns = 2048;
inline constexpr size_t kMaxGroupKeys = 64;
inline constexpr size_t kMaxPipelineBytes = size_t{256} << 10;

struct Clause {
  enum class Kind : uint8_t { kLoad, kLoadAll, kApply, kFilter, kGroupBy, kReduce, kSortBy, kLimit };

  Kind kind;
  std::string_view text = {};                    // an expression, or the name of a reducer
  std::span<const std::string_view> words = {};  // the counted arguments
  std::optional<std::string_view> alias = {};
  size_t offset = 0, count = 0;  // kLimit, which also stands for the MAX of SORTBY
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_CLAUSE_H_

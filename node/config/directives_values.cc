// The directives that say what small collections are called, which is what people tune and tests look at.
#include <string>
#include <vector>

#include "fmt/format.h"
#include "node/config/directives.h"
#include "node/util/numbers.h"

namespace skein::node::internal {
namespace {

absl::Status ParseBloomErrorRate(const std::vector<std::string>& words, Config* config) {
  double rate = 0;
  if (words.size() != 1 || !ParseDouble(words[0], &rate) || rate <= 0 || rate >= 1) {
    return absl::InvalidArgumentError("argument must be a number above 0 and below 1");
  }
  config->bf_error_rate = rate;
  return absl::OkStatus();
}

}  // namespace

std::vector<Directive> ValueDirectives() {
  using Type = Directive::Type;
  constexpr int64_t kMostEntries = std::numeric_limits<int32_t>::max();
  const auto entries = [](std::string_view name, std::string_view alias, uint64_t Config::*field,
                          std::string_view help) {
    return Directive{.name = name,
                     .alias = alias,
                     .type = Type::kInteger,
                     .field = field,
                     .min = 0,
                     .max = kMostEntries,
                     .help = help};
  };
  const auto bytes = [](std::string_view name, std::string_view alias, uint64_t Config::*field, std::string_view help) {
    return Directive{.name = name,
                     .alias = alias,
                     .type = Type::kMemory,
                     .field = field,
                     .min = 0,
                     .max = kMostEntries,
                     .help = help};
  };
  return {
      entries("hash-max-listpack-entries", "hash-max-ziplist-entries", &Config::hash_max_listpack_entries,
              "Maximum number of fields in a listpack-encoded hash."),
      bytes("hash-max-listpack-value", "hash-max-ziplist-value", &Config::hash_max_listpack_value,
            "Maximum size of a field or value in a listpack-encoded hash."),
      entries("set-max-intset-entries", "", &Config::set_max_intset_entries,
              "Maximum number of members in an intset-encoded set."),
      entries("set-max-listpack-entries", "", &Config::set_max_listpack_entries,
              "Maximum number of members in a listpack-encoded set."),
      bytes("set-max-listpack-value", "", &Config::set_max_listpack_value,
            "Maximum size of a member in a listpack-encoded set."),
      entries("zset-max-listpack-entries", "zset-max-ziplist-entries", &Config::zset_max_listpack_entries,
              "Maximum number of members in a listpack-encoded sorted set."),
      bytes("zset-max-listpack-value", "zset-max-ziplist-value", &Config::zset_max_listpack_value,
            "Maximum size of a member in a listpack-encoded sorted set."),
      entries("stream-node-max-entries", "", &Config::stream_node_max_entries,
              "Maximum number of entries in one step of approximate (~) stream trimming; 0: no limit."),
      bytes("stream-node-max-bytes", "", &Config::stream_node_max_bytes,
            "Maximum size of one step of approximate (~) stream trimming; 0: no limit."),
      {.name = "stream-idmp-duration",
       .type = Type::kInteger,
       .field = &Config::stream_idmp_duration,
       .min = 1,
       .max = 86400,
       .help = "Seconds for which a stream recognizes a repeated XADD IDMP, unless XCFGSET sets another value."},
      {.name = "stream-idmp-maxsize",
       .type = Type::kInteger,
       .field = &Config::stream_idmp_maxsize,
       .min = 1,
       .max = 10000,
       .help = "Messages that a stream remembers for each producer, unless XCFGSET sets another value."},
      bytes("hll-sparse-max-bytes", "", &Config::hll_sparse_max_bytes,
            "Maximum size of a HyperLogLog in the sparse encoding."),
      {.name = "bf-initial-size",
       .type = Type::kInteger,
       .field = &Config::bf_initial_size,
       .min = 1,
       .max = 1 << 30,
       .help = "Capacity of a Bloom filter that is created without one."},
      {.name = "bf-strict-error-rate",
       .type = Type::kBool,
       .field = &Config::bf_strict_error_rate,
       .help = "Make new Bloom filters large enough to stay within their error rate; no: size them as Redis does."},
      {.name = "bf-expansion-factor",
       .type = Type::kInteger,
       .field = &Config::bf_expansion_factor,
       .min = 0,
       .max = 32768,
       .help = "Default ratio between the capacities of consecutive layers of a Bloom filter; 0: it does not grow."},
      {.name = "bf-error-rate",
       .type = Type::kCustom,
       .help = "False positive rate of a Bloom filter that is created without one.",
       .parse = ParseBloomErrorRate,
       .format = [](const Config& config) { return std::vector{fmt::format("{}", config.bf_error_rate)}; }},
      {.name = "list-max-listpack-size",
       .alias = "list-max-ziplist-size",
       .type = Type::kInteger,
       .field = &Config::list_max_listpack_size,
       .min = std::numeric_limits<int32_t>::min(),
       .max = kMostEntries,
       .help = "Maximum number of elements in a listpack-encoded list; -1 to -5 limit its size to 4, 8, 16, 32 or 64 "
               "KiB instead."},
  };
}

}  // namespace skein::node::internal

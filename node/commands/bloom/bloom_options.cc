#include "node/commands/bloom/bloom_options.h"

#include <algorithm>
#include <cstdint>

#include "node/commands/module_key.h"
#include "node/config/config.h"
#include "node/util/numbers.h"
#include "node/util/random.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

constexpr int64_t kMaxBloomCapacity = 1 << 30, kMaxBloomExpansion = 32768;
constexpr double kMaxBloomError = 0.25;

bool ParseBloomRate(std::string_view word, double* rate) { return ParseDouble(word, rate) && *rate > 0 && *rate < 1; }

// Such a seed makes an item's two hashes equal, which multiplies the error rate.
bool HasEqualHalves(const storage::BloomSeed& seed) {
  return std::equal(seed.begin() + seed.size() / 2, seed.end(), seed.begin());
}

storage::BloomSeed RandomBloomSeed() {
  storage::BloomSeed seed;
  for (char& byte : seed) byte = static_cast<char>(RandomBelow(256));
  return seed;
}

}  // namespace

BloomRequest::BloomRequest(const Config& config)
    : options_{config.bf_initial_size, config.bf_error_rate, static_cast<uint32_t>(config.bf_expansion_factor)} {}

bool BloomRequest::ParseExpansion(std::string_view word) {
  int64_t number = 0;
  if (!ParseInt64(word, &number) || number < 0 || number > UINT32_MAX) return false;
  options_.expansion = static_cast<uint32_t>(number);
  return true;
}

// Like Redis, this ignores unknown options.
const char* BloomRequest::ParseReserve(Args argv) {
  if (argv.size() > 7) return "ERR wrong number of arguments for 'bf.reserve' command";
  if (!ParseDouble(argv[2], &options_.error)) return "ERR bad error rate";
  if (options_.error <= 0 || options_.error >= 1) return "ERR error rate must be in the range (0.000000, 1.000000)";
  int64_t capacity = 0;
  if (!ParseInt64(argv[3], &capacity)) return "ERR bad capacity";
  if (capacity < 1 || capacity > kMaxBloomCapacity) return "ERR capacity must be in the range [1, 1073741824]";
  options_.capacity = static_cast<uint64_t>(capacity);
  bool expands = false;
  for (size_t i = 4; i < argv.size(); ++i) {
    if (IsWord(argv[i], "nonscaling")) options_.scaling = false;
    if (!IsWord(argv[i], "expansion")) continue;
    if (++i == argv.size()) return "ERR no expansion";
    if (!ParseExpansion(argv[i])) return "ERR bad expansion";
    if (options_.expansion > kMaxBloomExpansion) return "ERR expansion must be in the range [0, 32768]";
    expands = options_.expansion != 0;
  }
  return expands && !options_.scaling ? "Nonscaling filters cannot expand" : nullptr;
}

const char* BloomRequest::ParseInsertOption(std::string_view name, std::string_view value) {
  if (IsWord(name, "error")) return ParseBloomRate(value, &options_.error) ? nullptr : "Bad error rate";
  if (IsWord(name, "capacity"))
    return ParseUint64(value, &options_.capacity) && options_.capacity != 0 ? nullptr : "Bad capacity";
  if (IsWord(name, "expansion")) return ParseExpansion(value) ? nullptr : "Bad expansion";
  if (IsWord(name, "tightening"))
    return ParseBloomRate(value, &options_.tightening) ? nullptr : "ERR bad tightening ratio";
  if (!IsWord(name, "seed")) return "Unknown argument received";
  if (value.size() != sizeof(storage::BloomSeed)) return "ERR the seed must have 32 bytes";
  options_.seed = storage::LoadUnaligned<storage::BloomSeed>(value.data());
  return nullptr;
}

const char* BloomRequest::ParseInsert(const Call& call) {
  const Args argv = call.argv;
  size_t i = 2;
  for (; i < argv.size() && !IsWord(argv[i], "items"); ++i) {
    if (IsWord(argv[i], "nocreate")) {
      may_create_ = false;
    } else if (IsWord(argv[i], "nonscaling")) {
      options_.scaling = false;
    } else {
      const std::string_view name = argv[i++];
      if (const char* error = ParseInsertOption(name, i < argv.size() ? argv[i] : "")) return error;
    }
  }
  if (i < argv.size()) items_ = argv.subspan(i + 1);
  if (options_.seed && HasEqualHalves(*options_.seed) && !IsImported(call)) {
    return "ERR the halves of the seed must differ; use 32 random bytes";
  }
  // Valkey replicates every new filter with a seed. It needs no items, and has wider limits.
  if (options_.seed) return nullptr;
  if (options_.capacity > kMaxBloomCapacity) return "Bad capacity";
  if (options_.expansion > kMaxBloomExpansion) return "Bad expansion";
  if (options_.tightening != storage::BloomOptions().tightening) return "ERR TIGHTENING needs SEED";
  return items_.empty() ? "ERR wrong number of arguments for 'bf.insert' command" : nullptr;
}

std::optional<std::string> BloomRequest::NewHeader(const Call& call) const {
  storage::BloomOptions options = options_;
  if (options.expansion == 0) options.scaling = false;
  // Valkey gives the first layer the whole error rate. Otherwise, the rates of all layers add up to it.
  if (!options.seed || !IsImported(call)) {
    options.error = std::min(options.error, kMaxBloomError) * (options.scaling ? 1 - options.tightening : 1);
  }
  if (!options.seed && call.config->rdb_dialect == "valkey" && !IsImported(call)) options.seed = RandomBloomSeed();
  options.strict = call.config->bf_strict_error_rate && !IsImported(call);
  return storage::BloomHeader::New(options);
}

}  // namespace skein::node

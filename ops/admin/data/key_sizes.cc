#include "ops/admin/data/key_sizes.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/key_reader.h"

namespace skein::admin {
namespace {

constexpr uint64_t kGuessedKeyBytes = 48;
constexpr uint64_t kGuessedElementBytes = 64;
constexpr uint64_t kUnmeasuredRunShare = uint64_t{32} << 10;

// `least` applies to the keys whose size is only guessed.
absl::StatusOr<std::vector<uint64_t>> SizesFromLengths(Primaries& servers, std::span<const Key> keys, uint64_t least) {
  static const std::map<std::string_view, std::string_view> kLengthCommands = {
      {"string", "STRLEN"}, {"hash", "HLEN"},  {"list", "LLEN"},
      {"set", "SCARD"},     {"zset", "ZCARD"}, {"stream", "XLEN"}};
  std::vector<Request> types, lengths;
  types.reserve(keys.size());
  for (const Key& key : keys) types.emplace_back(key, Words{"TYPE", key.name});
  RETURN_IF_ERROR(servers.Execute(types));
  std::vector<uint64_t> sizes(keys.size());
  std::vector<size_t> measured;
  for (size_t i = 0; i < keys.size(); ++i) {
    RETURN_IF_ERROR(StatusOf(types[i].address, types[i].reply));
    if (types[i].reply.text == "none") continue;
    sizes[i] = std::max(least, kGuessedKeyBytes);
    const auto command = kLengthCommands.find(types[i].reply.text);
    if (command == kLengthCommands.end()) continue;
    lengths.emplace_back(keys[i], Words{command->second, keys[i].name});
    measured.push_back(i);
  }
  RETURN_IF_ERROR(servers.Execute(lengths));
  for (size_t n = 0; n < measured.size(); ++n) {
    if (lengths[n].reply.is_error()) continue;  // the key has changed its type, or this command is refused too
    const size_t i = measured[n];
    const auto length = static_cast<uint64_t>(lengths[n].reply.integer);
    const uint64_t overhead = kGuessedKeyBytes + keys[i].name.size();
    sizes[i] =
        types[i].reply.text == "string" ? overhead + length : std::max(least, overhead + length * kGuessedElementBytes);
  }
  return sizes;
}

absl::StatusOr<std::vector<uint64_t>> ReadSizes(Primaries& servers, std::span<const Key> keys, uint64_t least) {
  if (!servers.refuses_memory_usage()) {
    absl::StatusOr<std::vector<uint64_t>> sizes = AskEach(servers, {"MEMORY", "USAGE"}, keys);
    if (!absl::IsAborted(sizes.status())) return sizes;
    servers.set_refuses_memory_usage();
  }
  return SizesFromLengths(servers, keys, least);
}

}  // namespace

absl::StatusOr<std::vector<uint64_t>> EstimateSizes(Primaries& servers, std::span<const Key> keys) {
  return ReadSizes(servers, keys, 0);
}

absl::StatusOr<std::vector<uint64_t>> SizesForRuns(Primaries& servers, std::span<const Key> keys) {
  return ReadSizes(servers, keys, kUnmeasuredRunShare);
}

}  // namespace skein::admin

#include "node/acl/command_footprint.h"

#include <cstring>
#include <vector>

#include "node/api/key_reach.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

constexpr size_t kMaxFootprintName = 4096;

// Adds the positions of the command's keys or channels.
CommandFootprint::Kind FindNames(const CommandSpec& spec, Args argv, std::vector<uint32_t>* positions) {
  using Kind = CommandFootprint::Kind;
  const std::string_view name = spec.name;
  if ((spec.flags & kFlagPubsub) != 0 && spec.parent == nullptr && argv.size() > 1) {
    const size_t end = name.ends_with("publish") ? 2 : argv.size();
    for (uint32_t i = 1; i < end; ++i) positions->push_back(i);
    return name == "psubscribe" || name == "punsubscribe" ? Kind::kPatterns : Kind::kChannels;
  }
  if (spec.keys.empty() || (spec.keys.front().flags & KeySpec::kNotKey) != 0) return Kind::kAnything;
  const bool found = FindKeys(spec, argv, positions);
  // Only the last destination is a key of the command, but the earlier ones name keys too.
  for (uint32_t i = 1; name.starts_with("georadius") && i + 1 < argv.size(); ++i) {
    if (IsWord(argv[i], "store") || IsWord(argv[i], "storedist")) positions->push_back(i + 1);
  }
  return found && UsesOnlyItsKeys(spec) ? Kind::kKeys : Kind::kAnything;
}

}  // namespace

std::string CommandFootprint::Encode(const CommandSpec& spec, Args argv, uint32_t db, const User* user, size_t shown) {
  std::vector<uint32_t> positions;
  // The arguments of a blocked command may have been cut short.
  const bool valid = ArityOk(spec, argv.size());
  Header header{user != nullptr ? user->id() : UINT64_MAX, db,
                valid ? FindNames(spec, argv, &positions) : Kind::kAnything, valid, 0};
  std::erase_if(positions, [shown](uint32_t position) { return position >= shown; });
  if (positions.empty()) header.kind = Kind::kAnything;
  std::string encoded(sizeof(header), '\0');
  for (const uint32_t position : positions) {
    const std::string_view name = argv[position];
    header.complete = name.size() <= kMaxFootprintName;
    if (!header.complete) break;
    const auto size = static_cast<uint16_t>(name.size());
    encoded.append(reinterpret_cast<const char*>(&size), sizeof(size)).append(name);
  }
  std::memcpy(encoded.data(), &header, sizeof(header));
  return encoded;
}

CommandFootprint::CommandFootprint(std::string_view encoded) : names_(encoded.substr(sizeof(header_))) {
  std::memcpy(&header_, encoded.data(), sizeof(header_));
}

bool CommandFootprint::AllNames(absl::FunctionRef<bool(std::string_view)> predicate) const {
  uint16_t size = 0;
  for (std::string_view rest = names_; !rest.empty(); rest.remove_prefix(sizeof(size) + size)) {
    std::memcpy(&size, rest.data(), sizeof(size));
    if (!predicate(rest.substr(sizeof(size), size))) return false;
  }
  return header_.complete;
}

}  // namespace skein::node

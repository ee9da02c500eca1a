// Where the keys of a command stand, by its key specifications.
// Source: the Redis documentation, "Command key specifications".
#include <charconv>
#include <cstdint>
#include <string_view>
#include <system_error>

#include "node/api/command.h"
#include "node/api/migrate_words.h"
#include "node/api/sort_arguments.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

// The argument of the last STORE or STOREDIST of GEORADIUS, whichever the specification names, or 0. A destination may
// itself be one of these words.
int64_t GeoradiusDestination(const KeySpec& spec, Args argv) {
  size_t destination = 0;
  for (auto i = static_cast<size_t>(spec.index); i + 1 < argv.size(); ++i) {
    if (IsWord(argv[i], spec.keyword)) destination = i + 1;
    if (IsWord(argv[i], "store") || IsWord(argv[i], "storedist")) ++i;
  }
  return static_cast<int64_t>(destination);
}

// The argument after STREAMS, or 0. A group or a consumer may have that name too.
int64_t FirstStream(Args argv) {
  for (size_t i = 1; i < argv.size(); i += IsWord(argv[i], "group") ? 3 : 1) {
    if (IsWord(argv[i], "streams")) return static_cast<int64_t>(i) + 1;
  }
  return 0;
}

// The first argument that the specification speaks of; 0 if the keyword is not there. A positive start searches
// forward, a negative one backward from the end, as the specification says of "startfrom".
int64_t BeginSearch(const KeySpec& spec, Args argv) {
  if (spec.keyword == nullptr) return spec.index;
  if (spec.unknown) return FindSortArguments(argv).destination;  // no other command has such a specification
  if (std::string_view(spec.keyword) == "STREAMS") return FirstStream(argv);
  if (std::string_view(spec.keyword).starts_with("STORE")) return GeoradiusDestination(spec, argv);
  const int64_t argc = static_cast<int64_t>(argv.size());
  const int step = spec.index >= 0 ? 1 : -1;
  for (int64_t i = spec.index >= 0 ? spec.index : argc + spec.index; i > 0 && i < argc; i += step) {
    if (IsWord(argv[static_cast<size_t>(i)], spec.keyword)) return i + 1;
  }
  return 0;
}

// How many keys there are is read as Redis reads it here: as far as there are digits, else 0. The command itself is
// stricter.
bool LeadingInteger(std::string_view text, int64_t* number) {
  *number = 0;
  if (text.starts_with('+')) text.remove_prefix(1);
  return std::from_chars(text.data(), text.data() + text.size(), *number).ec != std::errc::result_out_of_range;
}

// Whether the arguments of BITFIELD are only complete GET and OVERFLOW operations.
bool BitfieldOnlyReads(Args argv) {
  size_t i = 2;
  while (i < argv.size() && (IsWord(argv[i], "get") || IsWord(argv[i], "overflow")))
    i += IsWord(argv[i], "get") ? 3 : 2;
  return i == argv.size();
}

// What a command does with its key whose specification says that this depends on the arguments: SET, DELEX, BITFIELD.
uint32_t FlagsByArguments(const CommandSpec& spec, Args argv) {
  if (std::string_view(spec.name) == "bitfield") {
    return KeySpec::kAccess | (BitfieldOnlyReads(argv) ? KeySpec::kRo : KeySpec::kRw | KeySpec::kUpdate);
  }
  if (std::string_view(spec.name) == "delex") return (argv.size() > 2 ? KeySpec::kRw : KeySpec::kRm) | KeySpec::kDelete;
  for (size_t i = 3; i < argv.size(); ++i) {
    if (IsWord(argv[i], "get")) return KeySpec::kRw | KeySpec::kAccess | KeySpec::kUpdate;
  }
  return KeySpec::kOw | KeySpec::kUpdate;
}

// Calls `fn` with the position of each key of one specification.
template <typename F>
bool KeysOf(const KeySpec& spec, Args argv, F&& fn) {
  const int64_t argc = static_cast<int64_t>(argv.size());
  if (spec.unknown && spec.keyword == nullptr) return true;
  const int64_t begin = BeginSearch(spec, argv);
  if (begin == 0) return true;  // an optional part that is absent
  int64_t first = begin, last = 0, step = 1;
  if (spec.by_keynum) {
    const int64_t at = begin + spec.keynum_index;
    int64_t count = 0;
    if (at >= argc || !LeadingInteger(argv[static_cast<size_t>(at)], &count) || count < 0 || count > argc) return false;
    first = begin + spec.first_key;
    step = spec.keynum_step;
    last = first + (count - 1) * step;
  } else {
    step = spec.step;
    if (spec.last_key >= 0) {
      last = begin + spec.last_key;
    } else if (spec.limit <= 1) {
      last = argc + spec.last_key;
    } else {
      last = begin + (argc - begin) / spec.limit + spec.last_key;
    }
  }
  if (first >= argc && last >= first) return false;
  if (last >= argc) return false;
  for (int64_t i = first; i <= last; i += step) fn(static_cast<uint32_t>(i));
  return true;
}

// Only MIGRATE has an incomplete specification: one of its keys or passwords may be the word KEYS.
bool IsMigrate(const CommandSpec& spec) {
  return !spec.keys.empty() && (spec.keys.back().flags & KeySpec::kIncomplete) != 0;
}

}  // namespace

void ForEachKey(const CommandSpec& spec, Args argv, absl::FunctionRef<void(uint32_t, uint32_t)> fn) {
  if (IsMigrate(spec)) {
    const MigrateWords words(argv);
    for (size_t i = 0; i < words.keys; ++i) fn(static_cast<uint32_t>(words.first_key + i), spec.keys.front().flags);
    return;
  }
  for (const KeySpec& keys : spec.keys) {
    if ((keys.flags & KeySpec::kNotKey) != 0) continue;
    const uint32_t flags = (keys.flags & KeySpec::kVariableFlags) == 0 ? keys.flags : FlagsByArguments(spec, argv);
    KeysOf(keys, argv, [&](uint32_t position) { fn(position, flags); });
  }
}

bool FindKeys(const CommandSpec& spec, Args argv, std::vector<uint32_t>* positions) {
  positions->clear();
  if (IsMigrate(spec)) {
    const MigrateWords words(argv);
    for (size_t i = 0; i < words.keys; ++i) positions->push_back(static_cast<uint32_t>(words.first_key + i));
    return true;
  }
  for (const KeySpec& keys : spec.keys) {
    if ((keys.flags & KeySpec::kNotKey) != 0) continue;
    if (!KeysOf(keys, argv, [positions](uint32_t position) { positions->push_back(position); })) {
      positions->clear();
      return false;
    }
  }
  return true;
}

}  // namespace skein::node

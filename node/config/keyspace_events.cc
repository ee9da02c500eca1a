#include "node/config/keyspace_events.h"

#include <algorithm>
#include <iterator>

#include "storage/log/effect.h"

namespace skein::node {
namespace {

struct Letter {
  char letter;
  uint32_t bit;
};
constexpr Letter kClasses[] = {{'g', kGeneric}, {'$', kStrings}, {'l', kLists},   {'s', kSets},    {'h', kHashes},
                               {'z', kSorted},  {'x', kExpired}, {'e', kEvicted}, {'t', kStreams}, {'d', kModules}};
constexpr Letter kNotInAll[] = {{'n', kNewKeys}, {'K', kByKey}, {'E', kByEvent}, {'m', kKeyMisses}};

constexpr uint32_t kAll = [] {
  uint32_t all = 0;
  for (const Letter& l : kClasses) all |= l.bit;
  return all;
}();

constexpr std::string_view kOfStrings[] = {"set", "setrange", "append", "incrby", "incrbyfloat", "setbit", "pfadd"};
constexpr std::string_view kOfLists[] = {"lpush",   "rpush", "lpop",  "rpop",     "lset",
                                         "linsert", "lrem",  "ltrim", "sortstore"};
constexpr std::string_view kOfSets[] = {"sadd", "srem", "spop", "sinterstore", "sunionstore", "sdiffstore"};

template <size_t N>
bool IsOneOf(std::string_view event, const std::string_view (&events)[N]) {
  return std::find(std::begin(events), std::end(events), event) != std::end(events);
}

}  // namespace

std::optional<uint32_t> ParseKeyspaceEvents(std::string_view letters) {
  uint32_t events = 0;
  for (const char c : letters) {
    uint32_t bit = c == 'A' ? kAll : 0;
    for (const Letter& l : kClasses) bit |= l.letter == c ? l.bit : 0;
    for (const Letter& l : kNotInAll) bit |= l.letter == c ? l.bit : 0;
    if (bit == 0) return std::nullopt;
    events |= bit;
  }
  return events;
}

std::string FormatKeyspaceEvents(uint32_t events) {
  std::string letters;
  if ((events & kAll) == kAll) {
    letters += 'A';
  } else {
    for (const Letter& l : kClasses) {
      if ((events & l.bit) != 0) letters += l.letter;
    }
  }
  for (const Letter& l : kNotInAll) {
    if ((events & l.bit) != 0) letters += l.letter;
  }
  return letters;
}

uint32_t ClassOfEvent(std::string_view event) {
  if (IsOneOf(event, kOfStrings)) return kStrings;
  if (event.find('.') != std::string_view::npos) return kModules;
  if (event.starts_with('h')) return kHashes;  // hset, hdel, hexpired, …
  if (event.starts_with('z')) return kSorted;  // zadd, zincr, zrem, …
  if (event.starts_with("geo")) return kSorted;
  if (event.starts_with('x')) return kStreams;
  if (IsOneOf(event, kOfSets)) return kSets;
  if (IsOneOf(event, kOfLists)) return kLists;
  if (event == "new") return kNewKeys;
  if (event == "keymiss") return kKeyMisses;
  if (event == "expired") return kExpired;
  if (event == "evicted") return kEvicted;
  if (event == storage::kSilentEvent) return 0;
  return kGeneric;
}

}  // namespace skein::node

#include "bus/timeline/entry.h"

#include <algorithm>

#include "bus/state/ids.h"
#include "bus/state/slots.h"
#include "fmt/format.h"

namespace skein::bus::timeline {
namespace {

constexpr size_t kMaxTextBytes = 560, kMaxNameBytes = 128;

std::string OneLine(std::string_view text, size_t limit) {
  size_t size = std::min(text.size(), limit);
  while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;  // not inside a UTF-8 character
  std::string line(text.substr(0, size));
  std::ranges::replace_if(
      line, [](unsigned char c) { return c < ' ' || c == 0x7f; }, '?');
  return size < text.size() ? line + "..." : line;
}

}  // namespace

Entry MakeEntry(Section section, std::string_view kind, const Entry::Node& node, std::string_view text) {
  Entry entry;
  entry.set_section(static_cast<uint32_t>(section));
  entry.set_kind(std::string(kind));
  *entry.mutable_node() = node;
  entry.set_text(OneLine(text, kMaxTextBytes));
  entry.set_times(1);
  return entry;
}

uint64_t StableHash(std::string_view text, uint64_t seed) {
  uint64_t hash = Mix(seed + 1);
  for (const char c : text) hash = Mix(hash + static_cast<unsigned char>(c));
  return hash;
}

std::string AddressOf(const TopologyNode& node) {
  const bool ipv6 = node.ip().find(':') != std::string::npos;
  return fmt::format("{}:{}", ipv6 ? "[" + node.ip() + "]" : node.ip(), node.client_port(/*tls=*/false));
}

Entry::Node Named(const TopologyNode& node) {
  Entry::Node named;
  named.set_id(node.id());
  if (!node.name().empty()) {
    named.set_name(OneLine(node.name(), kMaxNameBytes));
  } else {
    // A node learns its address from the first node that it meets.
    named.set_name(node.ip().empty() ? node.id().substr(0, 8) : AddressOf(node));
  }
  return named;
}

Entry::Node Named(const Topology& topology, const std::string& id) {
  if (const TopologyNode* const found = topology.Find(id)) return Named(*found);
  Entry::Node named;
  named.set_id(id);
  named.set_name(id.substr(0, 8));
  return named;
}

std::string WithNames(const Topology& topology, std::string text) {
  for (const TopologyNode& node : topology.nodes) {
    const size_t at = text.find(node.id());
    if (at == std::string::npos) continue;
    size_t end = at + node.id().size();
    // The log has "ID (name, address)".
    if (const size_t close = text.find(')', end); text.compare(end, 2, " (") == 0 && close != std::string::npos) {
      end = close + 1;
    }
    text.replace(at, end - at, Named(node).name());
  }
  return text;
}

bool IsPeer(const TopologyNode& node) {
  // A node that is flagged because of its disk still has a link.
  return !node.myself && !node.handshake && node.link_up;
}

std::string SlotList(const std::vector<SlotRange>& slots) {
  constexpr size_t kShownRanges = 4;
  std::string list;
  for (size_t i = 0; i < std::min(slots.size(), kShownRanges); ++i) {
    list += fmt::format("{}{}", i == 0 ? "" : ", ", slots[i].first);
    if (slots[i].last != slots[i].first) list += fmt::format("-{}", slots[i].last);
  }
  const auto count = CountSlots(slots);
  return count == 1 ? "slot " + list
                    : fmt::format("{} slots ({}{})", count, list, slots.size() > kShownRanges ? ", ..." : "");
}

std::string ElapsedText(int64_t ms) {
  const int64_t seconds = ms / 1000;
  if (seconds == 0) return fmt::format("{} ms", ms);
  if (seconds < 60) return fmt::format("{}.{} s", seconds, ms % 1000 / 100);
  if (seconds < 3600) return fmt::format("{} min {} s", seconds / 60, seconds % 60);
  return fmt::format("{} h {} min", seconds / 3600, seconds / 60 % 60);
}

}  // namespace skein::bus::timeline

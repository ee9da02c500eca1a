#include "node/commands/string_patch.h"

#include <algorithm>
#include <cstring>

#include "storage/log/effect.h"
#include "storage/shard/string_effects.h"

namespace skein::node {
namespace {

// A gap of up to this many bytes takes less room in the log than another effect.
constexpr uint64_t kLargestJoinedGap = 48;

}  // namespace

void StringPatch::Load(const storage::Entry* entry) {
  std::ranges::sort(windows_, {}, &Window::begin);
  size_t joined = 0;
  for (const Window& window : windows_) {
    if (joined > 0 && window.begin <= windows_[joined - 1].end + kLargestJoinedGap) {
      windows_[joined - 1].end = std::max(windows_[joined - 1].end, window.end);
    } else {
      windows_[joined++] = window;
    }
  }
  windows_.erase(windows_.begin() + joined, windows_.end());

  const uint64_t size = entry == nullptr ? 0 : entry->string_size();
  for (Window& window : windows_) {
    window.position = bytes_.size();
    bytes_.resize(window.position + (window.end - window.begin));
    if (window.begin >= size) continue;
    uint8_t* to = &bytes_[window.position];
    entry->ForEachPart(window.begin, std::min(window.end, size) - window.begin, [&to](std::string_view part) {
      std::memcpy(to, part.data(), part.size());
      to += part.size();
    });
  }
}

StringPatch::Window& StringPatch::WindowOf(uint64_t offset) {
  return *std::ranges::upper_bound(windows_, offset, {}, &Window::end);
}

const uint8_t* StringPatch::Read(uint64_t offset) {
  const Window& window = WindowOf(offset);
  return &bytes_[window.position + (offset - window.begin)];
}

uint8_t* StringPatch::Modify(uint64_t offset, size_t size) {
  Window& window = WindowOf(offset);
  window.modified_begin = std::min(window.modified_begin, offset);
  window.modified_end = std::max(window.modified_end, offset + size);
  return &bytes_[window.position + (offset - window.begin)];
}

void StringPatch::Commit(Call& call, const storage::Key& key, std::string_view event) const {
  auto remaining = std::ranges::count_if(windows_, [](const Window& window) { return window.modified_end != 0; });
  for (const Window& window : windows_) {
    if (window.modified_end == 0) continue;
    const uint8_t* const first = &bytes_[window.position + (window.modified_begin - window.begin)];
    storage::SetRange(call.shard->context(), call.caller.db, key, window.modified_begin,
                      {reinterpret_cast<const char*>(first), window.modified_end - window.modified_begin},
                      --remaining == 0 ? event : storage::kSilentEvent);
  }
}

}  // namespace skein::node

#include "storage/log/deferred_effects.h"

#include <algorithm>
#include <functional>

#include "storage/base/copy_once.h"

namespace skein::storage {
namespace {

bool Contains(std::string_view whole, std::string_view part) {
  const std::less_equal<const char*> not_after;
  return not_after(whole.data(), part.data()) && not_after(part.data() + part.size(), whole.data() + whole.size());
}

}  // namespace

bool DeferredEffects::IsDisposable(std::string_view bytes) const {
  return bytes.size() >= kLeastReleased &&
         std::ranges::any_of(arguments_, [bytes](std::string_view argument) { return Contains(argument, bytes); });
}

void DeferredEffects::Append(Log& log, uint32_t db, uint16_t slot, const LoggedEffect& effect, bool releases) {
  // The words of a deferred effect are copied, which must cost little beside the large argument.
  constexpr size_t kMaxCopiedBytes = size_t{1} << 20;
  size_t copied = 0;
  bool large = false;
  effect.ForEachArgument([&](std::string_view word) {
    const bool disposable = IsDisposable(word);
    large |= disposable;
    copied += disposable ? 0 : sizeof(std::string) + word.size();
  });
  if ((!large && effects_.empty()) || effects_.size() == kMaxEffects || copied > kMaxCopiedBytes) {
    Flush(log, /*release=*/false);
    return log.AppendEffect(db, slot, effect);
  }
  effects_.push_back({db, slot, effect.level, releases, Copy(effect.name), Copy(effect.event), {}});
  effect.ForEachArgument(
      [this](std::string_view word) { effects_.back().words.push_back(IsDisposable(word) ? word : Copy(word)); });
}

// Whether the effect refers only once to each argument that it refers to, and no later effect does.
bool DeferredEffects::IsLastUse(size_t index) const {
  return std::ranges::all_of(arguments_, [&](std::string_view argument) {
    const auto uses = [argument](const Effect& effect) {
      return std::ranges::count_if(effect.words,
                                   [argument](std::string_view word) { return Contains(argument, word); });
    };
    const auto own = uses(effects_[index]);
    return own == 0 ||
           (own == 1 && std::none_of(effects_.begin() + static_cast<ptrdiff_t>(index) + 1, effects_.end(), uses));
  });
}

void DeferredEffects::Flush(Log& log, bool release) {
  for (size_t i = 0; i < effects_.size(); ++i) {
    const Effect& effect = effects_[i];
    LoggedEffect logged(effect.name, effect.event, effect.words, {}, effect.level);
    logged.disposable = release && effect.releases && IsLastUse(i);
    log.AppendEffect(effect.db, effect.slot, logged);
  }
  effects_.clear();
  copies_.clear();
}

}  // namespace skein::storage

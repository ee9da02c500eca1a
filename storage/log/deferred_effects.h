// Logs the effects of a command with a large argument when the command has ended. The log can then release the argument
// while it copies it, so the request, the stored value and the log never all hold it.
#ifndef SKEIN_STORAGE_LOG_DEFERRED_EFFECTS_H_
#define SKEIN_STORAGE_LOG_DEFERRED_EFFECTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "storage/log/effect.h"
#include "storage/log/log.h"

namespace skein::storage {

class DeferredEffects {
 public:
  // More effects than this are logged at once, and release nothing.
  static constexpr size_t kMaxEffects = 16;

  // `argument` stays valid until End, and may be read with CopyOnce there.
  void AddDisposable(std::string_view argument) { arguments_.push_back(argument); }
  // Whether `bytes` is a large part of such an argument.
  bool IsDisposable(std::string_view bytes) const;

  // Replaces Log::AppendEffect, and keeps the order of the effects. `releases`: the effect may release its arguments.
  void Append(Log& log, uint32_t db, uint16_t slot, const LoggedEffect& effect, bool releases);
  // Logs the effects that have been deferred.
  void End(Log& log) { Flush(log, /*release=*/true); }

 private:
  struct Effect {
    uint32_t db;
    uint16_t slot;
    uint8_t level;
    bool releases;
    std::string_view name, event;
    std::vector<std::string_view> words;
  };

  std::string_view Copy(std::string_view word) { return copies_.emplace_back(word); }
  bool IsLastUse(size_t index) const;
  void Flush(Log& log, bool release);

  std::vector<std::string_view> arguments_;
  std::vector<Effect> effects_;
  std::deque<std::string> copies_;  // of the words that are not disposable
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_DEFERRED_EFFECTS_H_

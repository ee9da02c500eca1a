// Folds repeated log messages into one summary a minute. Does no I/O, reads no clock and is not thread-safe.
#ifndef SKEIN_NODE_LOG_REPEAT_FILTER_H_
#define SKEIN_NODE_LOG_REPEAT_FILTER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

class RepeatFilter {
 public:
  static constexpr uint64_t kBurst = 20;  // messages of one pattern (bus/util/message_pattern.h) in a window
  static constexpr int64_t kWindowMs = 60'000;
  static constexpr size_t kMaxPatterns = 1024;  // further patterns are not folded
  static constexpr size_t kMaxText = 1024;

  struct Summary {
    int severity;
    std::string text;
  };

  // Whether to write the message. If not, a later summary counts it.
  bool Admit(int severity, std::string_view message, int64_t now_ms);
  // Ends the windows that have expired, or all of them. A pattern that exceeded kBurst stays folded in its next window.
  std::vector<Summary> TakeSummaries(int64_t now_ms, bool all);

 private:
  struct Window {
    int64_t start_ms = 0, last_ms = 0;
    uint64_t allowed = kBurst, seen = 0;
    int severity = 0;
    std::string last;
  };
  std::map<size_t, Window> windows_;  // by pattern
};

}  // namespace skein::node

#endif  // SKEIN_NODE_LOG_REPEAT_FILTER_H_

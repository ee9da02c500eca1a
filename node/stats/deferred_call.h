// A command with a deferred reply. Its session keeps it in order to update the statistics when the reply is written.
#ifndef SKEIN_NODE_STATS_DEFERRED_CALL_H_
#define SKEIN_NODE_STATS_DEFERRED_CALL_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/stats/command_infos.h"

namespace skein::node {

class DeferredCall {
 public:
  // Arguments beyond this size are not kept.
  static constexpr size_t kMaxBytes = 4096;

  // Reuses its memory. The commands of a transaction are counted when they run, so EXEC is not kept.
  void Keep(CommandInfo* info, Args argv, bool blocked) {
    info_ = info->word == TransactionWord::kExec ? nullptr : info;
    blocked_ = blocked;
    bytes_.clear();
    sizes_.clear();
    for (const std::string_view word : argv) {
      if (bytes_.size() + word.size() + sizes_.size() * sizeof(uint16_t) > kMaxBytes) break;
      bytes_.append(word);
      sizes_.push_back(static_cast<uint16_t>(word.size()));
    }
  }
  void Clear() { info_ = nullptr; }

  // Null if no command is kept. Belongs to the session's loop; a waiting session never changes loops.
  CommandInfo* info() const { return info_; }
  bool blocked() const { return blocked_; }
  // Views that live until the next Keep.
  std::vector<std::string_view> Arguments() const {
    std::vector<std::string_view> argv;
    size_t at = 0;
    for (const uint16_t size : sizes_) {
      argv.emplace_back(bytes_.data() + at, size);
      at += size;
    }
    return argv;
  }

 private:
  CommandInfo* info_ = nullptr;
  bool blocked_ = false;
  std::string bytes_;
  std::vector<uint16_t> sizes_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_DEFERRED_CALL_H_

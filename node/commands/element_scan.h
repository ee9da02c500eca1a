// The arguments and the reply of HSCAN, SSCAN and ZSCAN.
#ifndef SKEIN_NODE_COMMANDS_ELEMENT_SCAN_H_
#define SKEIN_NODE_COMMANDS_ELEMENT_SCAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/api/call.h"
#include "node/commands/generic/scan_cursor.h"
#include "node/commands/parse.h"
#include "node/util/buffer.h"
#include "node/util/glob.h"

namespace skein::node {

class ElementScan {
 public:
  // Reads the cursor. False: the error has been written.
  bool ReadCursor(Call& call) {
    // Redis treats an empty cursor as 0.
    uint64_t number = 0;
    if (!call.argv[2].empty() && !ParseUint64(call.argv[2], &number)) {
      call.reply->Error("ERR invalid cursor");
      return false;
    }
    cursor_ = ScanCursor(*call.node, number);
    return true;
  }
  // Reads what follows it. `omit`: the option that leaves out values or scores, if the command has one. False: the
  // error has been written.
  bool ReadOptions(Call& call, std::string_view omit = {}) {
    for (size_t i = 3; i < call.argv.size(); ++i) {
      const std::string_view word = call.argv[i];
      if (!omit.empty() && IsWord(word, omit)) {
        values_ = false;
        continue;
      }
      const bool counts = IsWord(word, "count");
      if (i + 1 == call.argv.size() || (!counts && !IsWord(word, "match"))) {
        call.reply->SyntaxError();
        return false;
      }
      ++i;
      if (!counts) {
        pattern_ = call.argv[i];
      } else if (!ParseInt64(call.argv[i], &count_)) {
        call.reply->NotAnInteger();
        return false;
      } else if (count_ < 1) {
        call.reply->SyntaxError();
        return false;
      }
    }
    return true;
  }

  uint64_t position() const { return cursor_.position(); }
  size_t count() const { return static_cast<size_t>(cursor_.Count(count_)); }
  bool values() const { return values_; }
  bool Wants(std::string_view element) const { return pattern_ == "*" || GlobMatch(pattern_, element); }

  // Writes the cursor for this position, and then the `total` elements that were buffered in `found`.
  void Reply(Call& call, uint64_t position, size_t total, const Buffer& found) const {
    const std::optional<uint64_t> next = cursor_.Next(position);
    if (!next) return call.reply->Error(ScanCursor::kTooManyRestarts);
    call.reply->Array(2);
    call.reply->Bulk(std::to_string(*next));
    call.reply->Array(total);
    call.reply->Raw(found.view());
  }

 private:
  ScanCursor cursor_;
  int64_t count_ = 10;
  std::string_view pattern_ = "*";
  bool values_ = true;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_ELEMENT_SCAN_H_

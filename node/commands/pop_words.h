// The arguments of LMPOP, ZMPOP and their blocking forms: numkeys key ... WHERE [COUNT count].
#ifndef SKEIN_NODE_COMMANDS_POP_WORDS_H_
#define SKEIN_NODE_COMMANDS_POP_WORDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "node/commands/parse.h"

namespace skein::node {

struct PopWords {
  Args keys;
  bool at_second;  // WHERE was the keyword `second`
  uint64_t count = 1;
};

// Parses from argv[begin] on. WHERE must be `first` or `second`. On failure, writes the error reply.
inline std::optional<PopWords> ParsePopWords(Call& call, std::string_view first, std::string_view second,
                                             size_t begin = 1) {
  const Args words = call.argv.subspan(begin);
  const auto syntax_error = [&call] {
    call.reply->SyntaxError();
    return std::nullopt;
  };
  int64_t keys;
  if (!ParseInt64(words[0], &keys) || keys < 1) {
    call.reply->Error("ERR numkeys should be greater than 0");
    return std::nullopt;
  }
  if (static_cast<uint64_t>(keys) >= words.size() - 1) return syntax_error();
  const Args options = words.subspan(1 + static_cast<size_t>(keys));
  const bool at_second = IsWord(options[0], second);
  if (!at_second && !IsWord(options[0], first)) return syntax_error();
  int64_t count = 1;
  if (options.size() > 1) {
    if (!IsWord(options[1], "count") || options.size() == 2) return syntax_error();
    if (!ParseInt64(options[2], &count) || count < 1) {
      call.reply->Error("ERR count should be greater than 0");
      return std::nullopt;
    }
    if (options.size() > 3) return syntax_error();
  }
  return PopWords{words.subspan(1, static_cast<size_t>(keys)), at_second, static_cast<uint64_t>(count)};
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_POP_WORDS_H_

// Bytes as printable text in quotes, the way redis-cli shows and reads them.
#ifndef SKEIN_NODE_UTIL_QUOTED_H_
#define SKEIN_NODE_UTIL_QUOTED_H_

#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace skein::node {

inline void AppendQuoted(std::string_view bytes, std::string* out) {
  constexpr std::string_view kSpecial = "\\\"\n\r\t\a\b", kLetters = "\\\"nrtab";
  out->push_back('"');
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (const size_t special = kSpecial.find(c); special != std::string_view::npos) {
      out->append({'\\', kLetters[special]});
    } else if (byte < ' ' || byte > '~') {
      absl::StrAppend(out, "\\x", absl::Hex(byte, absl::kZeroPad2));
    } else {
      out->push_back(c);
    }
  }
  out->push_back('"');
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_QUOTED_H_

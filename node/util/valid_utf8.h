// For readers that reject a whole message because of one invalid byte, such as Prometheus and systemd.
#ifndef SKEIN_NODE_UTIL_VALID_UTF8_H_
#define SKEIN_NODE_UTIL_VALID_UTF8_H_

#include <string>
#include <string_view>

#include "storage/base/utf8.h"

namespace skein::node {

// `bytes` with '?' in place of each byte that is not part of a UTF-8 character.
inline std::string ValidUtf8(std::string_view bytes) {
  std::string text(bytes);
  for (size_t at = 0; at < text.size();) {
    const size_t length = storage::Utf8Length(bytes.substr(at));
    if (length == 0) text[at++] = '?';
    at += length;
  }
  return text;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_VALID_UTF8_H_

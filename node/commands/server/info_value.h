// Makes untrusted text, such as paths, names and error messages, safe as an INFO value.
#ifndef SKEIN_NODE_COMMANDS_SERVER_INFO_VALUE_H_
#define SKEIN_NODE_COMMANDS_SERVER_INFO_VALUE_H_

#include <algorithm>
#include <string>

namespace skein::node {

// Returns one line. If the text contains both "," and "=", commas become semicolons: clients would parse it as
// "name=value" pairs, and some reject the whole reply if a part is not a pair.
inline std::string InfoValue(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  if (text.find('=') != std::string::npos) std::replace(text.begin(), text.end(), ',', ';');
  return text;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_INFO_VALUE_H_

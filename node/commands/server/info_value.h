// Free text as a value of INFO: paths, names and error messages, some of which others have written.
#ifndef SKEIN_NODE_COMMANDS_SERVER_INFO_VALUE_H_
#define SKEIN_NODE_COMMANDS_SERVER_INFO_VALUE_H_

#include <algorithm>
#include <string>

namespace skein::node {

// One line, and never taken for a list of "name=value": clients split every value that holds both "," and "=", and some
// fail on the whole answer where a part is no pair. Such a text shows semicolons for its commas.
inline std::string InfoValue(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  if (text.find('=') != std::string::npos) std::replace(text.begin(), text.end(), ',', ';');
  return text;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_INFO_VALUE_H_

// Writes JSON, in the order in which it is told. Texts may be any bytes, as clients have sent them: what is not UTF-8
// becomes the replacement character, and nothing in a text could end it, in a page either.
#ifndef SKEIN_NODE_UTIL_JSON_H_
#define SKEIN_NODE_UTIL_JSON_H_

#include <concepts>
#include <string>
#include <string_view>
#include <utility>

namespace skein::node {

class Json {
 public:
  // An object or an array, until End. `key`: in an object.
  void Object(std::string_view key = {}) { Begin(key, '{'); }
  void Array(std::string_view key = {}) { Begin(key, '['); }
  void End();

  void Text(std::string_view key, std::string_view text);
  void Null(std::string_view key) { Raw(key, "null"); }
  void Flag(std::string_view key, bool value) { Raw(key, value ? "true" : "false"); }
  template <std::integral T>
  void Number(std::string_view key, T value) {
    Raw(key, std::to_string(value));
  }
  // With one digit behind the point.
  void Number(std::string_view key, double value);

  // What follows stands on a line of its own, for people.
  void Line() { line_ = true; }

  std::string Take() { return std::exchange(text_, {}); }

 private:
  void Begin(std::string_view key, char bracket);
  void Key(std::string_view key);
  void Raw(std::string_view key, std::string_view value);
  void Quote(std::string_view text);

  std::string text_;
  bool line_ = false;
  std::string open_;  // the brackets that will end what has begun
};

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_JSON_H_

// A streaming JSON writer. Strings may contain any bytes; invalid UTF-8 becomes the replacement character.
#ifndef SKEIN_NODE_UTIL_JSON_H_
#define SKEIN_NODE_UTIL_JSON_H_

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace skein::node {

class Json {
 public:
  enum class Style : uint8_t {
    kCompact,   // no spaces, and '<' is escaped, so that the text can be embedded in HTML
    kReadable,  // a space after each comma and colon
  };

  explicit Json(Style style = Style::kCompact) : style_(style) {}

  // Opens an object or an array, until End. In all methods, `key` is used only inside an object.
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
  // With one decimal place; null unless it is finite.
  void Number(std::string_view key, double value);
  // `value` is already JSON.
  void Raw(std::string_view key, std::string_view value);

  // Starts the next value on a new line.
  void Line() { line_ = true; }

  std::string Take() { return std::exchange(text_, {}); }
  // A copy of the text so far, with all open objects and arrays closed.
  std::string Closed() const { return text_ + std::string(open_.rbegin(), open_.rend()); }

 private:
  void Begin(std::string_view key, char bracket);
  void Separate(char separator);
  void Key(std::string_view key);
  void Quote(std::string_view text);

  Style style_;
  std::string text_;
  bool line_ = false;
  std::string open_;  // a stack of pending closing brackets
};

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_JSON_H_

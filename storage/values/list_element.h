// An element of a list or another collection: a string, or an integer if the string is its canonical decimal form.
#ifndef SKEIN_STORAGE_VALUES_LIST_ELEMENT_H_
#define SKEIN_STORAGE_VALUES_LIST_ELEMENT_H_

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "storage/values/narrow_integer.h"
#include "storage/values/shared_bytes.h"

namespace skein::storage {

// A view: the bytes belong to a list or to the caller.
class ListElement {
 public:
  // A buffer for the text of a number.
  struct Scratch {
    char bytes[20];
  };

  // A quick test that rules out most other texts.
  static bool MayBeNumber(std::string_view text) {
    return !text.empty() && text.size() <= sizeof(Scratch) && (text[0] == '-' || IsDigit(text[0])) &&
           IsDigit(text.back());
  }
  static ListElement Of(std::string_view text) { return MayBeNumber(text) ? Parse(text) : ListElement(text); }
  static ListElement Of(int64_t number) {
    ListElement element{std::string_view()};
    element.is_number_ = true;
    element.number_ = number;
    return element;
  }
  // For text that is known not to be an integer.
  explicit ListElement(std::string_view text) : text_(text) {}
  // The same, but a list may take a share instead of a copy.
  explicit ListElement(SharedBytes* text) : text_(text->view()), is_shared_(true) {}

  bool is_number() const { return is_number_; }
  int64_t number() const { return number_; }
  // A number is written into *scratch.
  std::string_view text(Scratch* scratch) const {
    if (!is_number_) [[likely]] {
      return text_;
    }
    const auto [end, error] = std::to_chars(scratch->bytes, scratch->bytes + sizeof(scratch->bytes), number_);
    return {scratch->bytes, static_cast<size_t>(end - scratch->bytes)};
  }
  // The element must not be an integer.
  std::string_view text() const { return text_; }
  // Null unless it was made from shared bytes.
  SharedBytes* shared() const { return is_shared_ ? SharedBytes::OfView(text_) : nullptr; }
  // The bytes of the text, or those of the number as a narrow integer.
  size_t narrow_size() const { return is_number_ ? NarrowWidth(number_) : text_.size(); }
  void WriteNarrow(char* at) const {
    if (is_number_) return StoreNarrow(at, narrow_size(), number_);
    text_.copy(at, text_.size());
  }
  bool operator==(const ListElement& other) const {
    return is_number_ == other.is_number_ && number_ == other.number_ && text_ == other.text_;
  }

 private:
  static bool IsDigit(char c) { return c >= '0' && c <= '9'; }
  static ListElement Parse(std::string_view text);

  std::string_view text_;
  int64_t number_ = 0;
  bool is_number_ = false, is_shared_ = false;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_LIST_ELEMENT_H_

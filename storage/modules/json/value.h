// A read-only view of a JSON value, valid until its document changes.
#ifndef SKEIN_STORAGE_MODULES_JSON_VALUE_H_
#define SKEIN_STORAGE_MODULES_JSON_VALUE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/modules/json/node.h"
#include "storage/modules/json/number.h"
#include "storage/modules/json/text.h"

namespace skein::storage::json {

enum class Type : uint8_t { kNull, kBoolean, kNumber, kString, kArray, kObject };

// Member names are always escaped. Members have positions, like elements, in the order of their creation.
class Value {
 public:
  // Returns whether to continue. The name is empty for an element.
  using Visit = absl::FunctionRef<bool(std::string_view name, const Value& value)>;

  // From canonical text.
  explicit Value(std::string_view text) : at_(text.data()), extent_(text.size()) {}
  explicit Value(const Link& head) : head_(head.node), extent_(head.text_size) {}
  // The value that starts at `at`. Its end is only searched for when needed.
  static Value StartingAt(const char* at, const char* limit) {
    Value value(std::string_view(at, limit));
    value.exact_ = false;
    return value;
  }
  // The value of an item in a leaf of an array or object.
  static Value InLeaf(const Link& leaf, uint32_t position, bool object);

  Type type() const;
  bool is_container() const { return type() >= Type::kArray; }
  // Whether it is stored as a tree.
  bool is_large() const { return head_ != nullptr; }
  // The items of a container, or the bytes of a string.
  uint32_t size() const;

  // Not for large values.
  std::string_view text() const { return {at_, text_size()}; }
  const char* start() const { return at_; }

  size_t text_size() const { return exact_ ? extent_ : SkipValue(at_, at_ + extent_) - at_; }
  // The same value, for repeated use of its text.
  Value Measured() const { return exact_ ? *this : Value(text()); }
  // An upper bound of text_size() that takes no scan.
  size_t extent() const { return extent_; }
  size_t memory() const;
  // Produces the text in parts, which do not divide characters or escape sequences.
  void Write(absl::FunctionRef<void(std::string_view)> write) const;
  std::string ToText() const;

  // Each of these requires its type.
  bool boolean() const { return *at_ == 't'; }
  Number number() const { return Number::Of(text()); }
  bool is_integer() const { return IsInteger(text()); }
  // The unescaped content, which may be a view of `buffer`.
  std::string_view string(std::string* buffer) const;
  std::optional<Value> At(uint32_t position) const;
  std::optional<Value> Find(std::string_view name, uint32_t* position) const;
  // Returns false if `visit` did.
  bool ForEach(Visit visit, uint32_t first = 0) const;

  // Ignores the order of members. An integer never equals a floating-point number.
  bool Equals(const Value& other) const;

 private:
  const Link& sequence() const { return head_->links()[0]; }

  const char* at_ = nullptr;
  Node* head_ = nullptr;
  uint32_t extent_;
  bool exact_ = true;
};

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_VALUE_H_

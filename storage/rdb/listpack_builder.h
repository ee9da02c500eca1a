// Builds one listpack, a small collection or a node of a stream or list, and writes it as an RDB string. packed_list.h
// reads it.
#ifndef SKEIN_STORAGE_RDB_LISTPACK_BUILDER_H_
#define SKEIN_STORAGE_RDB_LISTPACK_BUILDER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/base/copy_once.h"
#include "storage/rdb/format.h"
#include "storage/rdb/writer.h"
#include "storage/values/list_element.h"

namespace skein::storage {

class ListpackBuilder {
 public:
  // The bytes before a text of 4096 bytes or more.
  static constexpr size_t kLongTextHead = 5;

  explicit ListpackBuilder(bool short_backlen) : short_backlen_(short_backlen) { bytes_.reserve(kUsualBytes); }

  // Differences of ids wrap around: the upper half of the range is read as negative.
  void Number(uint64_t bits) {
    const size_t begin = size();
    const auto number = static_cast<int64_t>(bits);
    if (bits < 0x80) {
      Little(bits, 1);
    } else if (number >= -(1 << 12) && number < 1 << 12) {
      Tagged(0xc0 | (bits >> 8 & 0x1f), bits, 1);
    } else if (number == static_cast<int16_t>(number)) {
      Tagged(0xf1, bits, 2);
    } else if (number >= -(1 << 23) && number < 1 << 23) {
      Tagged(0xf2, bits, 3);
    } else if (number == static_cast<int32_t>(number)) {
      Tagged(0xf3, bits, 4);
    } else {
      Tagged(0xf4, bits, 8);
    }
    EndElement(begin);
  }
  // A long text is not copied, and must stay valid until Write.
  void Text(std::string_view text) {
    const size_t begin = size();
    if (text.size() < 64) {
      Little(0x80 | text.size(), 1);
    } else if (text.size() < 4096) {
      Tagged(0xe0 | text.size() >> 8, text.size(), 1);
    } else {
      Tagged(0xf0, text.size(), kLongTextHead - 1);
    }
    if (text.size() < kLeastReleased) {
      bytes_.append(text);
    } else {
      references_.push_back({bytes_.size(), text});
      referenced_bytes_ += text.size();
    }
    EndElement(begin);
  }
  void Element(const ListElement& element) {
    element.is_number() ? Number(static_cast<uint64_t>(element.number())) : Text(element.text());
  }
  void Write(CompressionLuck* luck, RdbWriter* writer) {
    Little(0xff, 1);
    // The maximum count means "unknown", so readers count the elements.
    PutLittle(PutLittle(bytes_.data(), static_cast<uint32_t>(size())),
              static_cast<uint16_t>(std::min<size_t>(elements_, UINT16_MAX)));
    if (references_.empty()) return writer->String(bytes_, luck);
    const auto parts = [this](absl::FunctionRef<void(std::string_view)> part) {
      const std::string_view copied = bytes_;
      size_t at = 0;
      for (const auto& [offset, text] : references_) {
        part(copied.substr(at, offset - at));
        part(text);
        at = offset;
      }
      part(copied.substr(at));
    };
    writer->String(size(), parts, luck);
  }

 private:
  static constexpr size_t kUsualBytes = 8192;

  struct Reference {
    size_t offset;  // in bytes_, where the text belongs
    std::string_view text;
  };

  size_t size() const { return bytes_.size() + referenced_bytes_; }
  void Little(uint64_t number, size_t size) {
    for (; size > 0; --size, number >>= 8) bytes_.push_back(static_cast<char>(number));
  }
  void Tagged(uint64_t tag, uint64_t number, size_t size) {
    Little(tag, 1);
    Little(number, size);
  }
  // Appends the back length: seven bits per byte, most significant first, with the top bit set in all but the first.
  void EndElement(size_t begin) {
    const size_t size = this->size() - begin;
    size_t left = rdb::ListpackBackLength(size, short_backlen_) - 1;
    Little(size >> (7 * left), 1);
    while (left-- > 0) Little(size >> (7 * left) | 0x80, 1);
    ++elements_;
  }

  const bool short_backlen_;
  std::string bytes_ = std::string(sizeof(uint32_t) + sizeof(uint16_t), '\0');
  std::vector<Reference> references_;
  size_t referenced_bytes_ = 0, elements_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_LISTPACK_BUILDER_H_

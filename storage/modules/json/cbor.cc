#include "storage/modules/json/cbor.h"

#include <cmath>
#include <cstdint>

#include "storage/modules/json/number.h"
#include "storage/modules/json/text.h"

namespace skein::storage::json {
namespace {

struct TypedArray {
  uint64_t tag;
  size_t width;
  bool is_signed = false;
  const FloatFormat* format = nullptr;
};
constexpr TypedArray kTypedArrays[] = {
    {64, 1},
    {69, 2},
    {70, 4},
    {71, 8},
    {72, 1, true},
    {77, 2, true},
    {78, 4, true},
    {79, 8, true},
    {84, 2, true, &kFloat16},
    {85, 4, true, &kFloat32},
    {86, 8, true, &kFloat64},
    {65536, 2, true, &kBrainFloat16},
};

class CborReader {
 public:
  CborReader(std::string_view input, std::string* out) : input_(input), out_(*out) {}

  std::string_view ReadDocument() {
    if (ReadValue(0) && input_.empty()) return {};
    if (too_deep_) return kTooDeep;
    return out_.size() > kMaxDocumentBytes ? kTooLarge : "a JSON document has invalid CBOR";
  }

 private:
  enum class Major : uint8_t { kUnsigned, kNegative, kBytes, kText, kArray, kMap, kTag, kSimple };
  struct Head {
    Major major;
    size_t width;  // of the argument; 0 if it is part of the first byte
    uint64_t argument;
  };

  bool Take(uint64_t size, std::string_view* bytes) {
    if (size > input_.size()) return false;
    *bytes = input_.substr(0, size);
    input_.remove_prefix(size);
    return true;
  }

  bool ReadHead(Head* head) {
    std::string_view bytes;
    if (!Take(1, &bytes)) return false;
    const auto first = static_cast<uint8_t>(bytes[0]);
    *head = {static_cast<Major>(first >> 5), 0, first & 31u};
    if (head->argument < 24) return true;
    head->width = size_t{1} << (head->argument - 24);
    if (head->width > 8 || !Take(head->width, &bytes)) return false;
    head->argument = 0;
    for (const char byte : bytes) head->argument = head->argument << 8 | static_cast<uint8_t>(byte);
    return true;
  }

  bool ReadValue(size_t depth) {
    Head head;
    too_deep_ = depth > kMaxLoadedDepth;
    if (too_deep_ || out_.size() > kMaxDocumentBytes || !ReadHead(&head)) return false;
    switch (head.major) {
      case Major::kUnsigned:
        out_.append(std::to_string(head.argument));
        return true;
      case Major::kNegative:
        out_.append(std::to_string(static_cast<int64_t>(~head.argument)));
        return head.argument <= INT64_MAX;
      case Major::kText:
        return ReadString(head.argument);
      case Major::kArray:
      case Major::kMap:
        return ReadContainer(head.argument, head.major == Major::kMap, depth + 1);
      case Major::kTag:
        for (const TypedArray& type : kTypedArrays) {
          if (type.tag == head.argument) return ReadTypedArray(type);
        }
        return false;
      case Major::kSimple:
        return WriteSimple(head);
      case Major::kBytes:
        break;
    }
    return false;
  }

  bool ReadString(uint64_t size) {
    std::string_view bytes;
    if (!Take(size, &bytes)) return false;
    out_.push_back('"');
    AppendEscaped(bytes, &out_);
    out_.push_back('"');
    return true;
  }

  bool ReadContainer(uint64_t count, bool object, size_t depth) {
    out_.push_back(object ? '{' : '[');
    for (uint64_t i = 0; i < count; ++i) {
      if (i > 0) out_.push_back(',');
      if (object) {
        if (!ReadValue(depth)) return false;
        out_.push_back(':');
      }
      if (!ReadValue(depth)) return false;
    }
    out_.push_back(object ? '}' : ']');
    return true;
  }

  bool ReadTypedArray(const TypedArray& type) {
    Head head;
    std::string_view bytes;
    if (!ReadHead(&head) || head.major != Major::kBytes || head.argument % type.width != 0 ||
        !Take(head.argument, &bytes)) {
      return false;
    }
    out_.push_back('[');
    const size_t unused_bits = 64 - 8 * type.width;
    for (size_t at = 0; at < bytes.size(); at += type.width) {
      if (out_.size() > kMaxDocumentBytes) return false;
      if (at > 0) out_.push_back(',');
      uint64_t bits = 0;
      for (size_t i = type.width; i-- > 0;) bits = bits << 8 | static_cast<uint8_t>(bytes[at + i]);
      if (type.format == nullptr) {
        out_.append(type.is_signed ? std::to_string(static_cast<int64_t>(bits << unused_bits) >> unused_bits)
                                   : std::to_string(bits));
      } else if (!WriteDouble(ShortestIn(*type.format, DecodeFloat(bits, *type.format)))) {
        return false;
      }
    }
    out_.push_back(']');
    return true;
  }

  bool WriteSimple(const Head& head) {
    if (head.width > 1) {
      return WriteDouble(DecodeFloat(head.argument, head.width == 2   ? kFloat16
                                                    : head.width == 4 ? kFloat32
                                                                      : kFloat64));
    }
    constexpr uint64_t kFalse = 20, kTrue = 21, kNull = 22;
    out_.append(head.argument == kFalse ? "false" : head.argument == kTrue ? "true" : "null");
    return head.argument >= kFalse && head.argument <= kNull;
  }

  bool WriteDouble(double value) {
    if (!std::isfinite(value)) return false;
    AppendDouble(value, &out_);
    return true;
  }

  std::string_view input_;
  std::string& out_;
  bool too_deep_ = false;
};

}  // namespace

std::string_view CborToJson(std::string_view cbor, std::string* out) { return CborReader(cbor, out).ReadDocument(); }

}  // namespace skein::storage::json

// Everything about a Bloom filter but its bits: a BloomHead, a BloomLayer for each layer and, with Valkey's hashing,
// BloomValkeyFields. The same bytes are the start of the value, the first chunk of BF.SCANDUMP and part of the log.
#ifndef SKEIN_STORAGE_MODULES_BLOOM_HEADER_H_
#define SKEIN_STORAGE_MODULES_BLOOM_HEADER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

namespace skein::storage {

struct [[gnu::packed]] BloomHead {
  static constexpr uint32_t kUnrounded = 1, kHash64 = 4, kNonScaling = 8;  // as in Redis
  static constexpr uint32_t kValkey = 1 << 16, kRandomSeed = 1 << 17;

  uint64_t items;
  uint32_t layers, flags, expansion;
};

struct [[gnu::packed]] BloomLayer {
  uint64_t modulus() const { return exponent == 0 ? bits : uint64_t{1} << exponent; }

  uint64_t bytes, bits, items;
  double error, bits_per_item;  // 0 with Valkey's hashing
  uint32_t hashes;
  uint64_t capacity;
  uint8_t exponent;
};

using BloomSeed = std::array<char, 32>;

struct BloomValkeyFields {
  double error;       // of the first layer
  double tightening;  // the ratio between the error rates of consecutive layers
  BloomSeed seed;
};

template <typename T>
T LoadUnaligned(const char* at) {
  T value;
  std::memcpy(&value, at, sizeof(T));
  return value;
}

template <typename T>
std::string_view RawBytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof(T)};
}

struct BloomOptions {
  uint64_t capacity;
  double error;  // of the first layer
  uint32_t expansion;
  bool scaling = true;
  std::optional<BloomSeed> seed = {};  // selects Valkey's hashing
  double tightening = 0.5;             // needs a seed
  bool strict = false;                 // enlarges layers as error_rate.h describes
};

// A view of a valid header.
class BloomHeader {
 public:
  // An error rate that halves with each layer reaches zero before this.
  static constexpr uint32_t kMaxLayers = 1080;

  static bool IsValid(std::string_view bytes);
  // That of an empty filter. Nothing if it would exceed a limit.
  static std::optional<std::string> New(const BloomOptions& options);
  static constexpr size_t LayerOffset(size_t index) { return sizeof(BloomHead) + index * sizeof(BloomLayer); }

  // Further bytes may follow the header.
  explicit BloomHeader(std::string_view bytes) : at_(bytes.data()), head_(LoadUnaligned<BloomHead>(at_)) {}

  std::string_view bytes() const {
    return {at_, LayerOffset(head_.layers) + (valkey() ? sizeof(BloomValkeyFields) : 0)};
  }
  const BloomHead& head() const { return head_; }
  bool valkey() const { return (head_.flags & BloomHead::kValkey) != 0; }
  bool scaling() const { return (head_.flags & BloomHead::kNonScaling) == 0 && head_.expansion != 0; }
  BloomValkeyFields valkey_fields() const { return LoadUnaligned<BloomValkeyFields>(at_ + LayerOffset(head_.layers)); }
  BloomLayer layer(size_t index) const { return LoadUnaligned<BloomLayer>(at_ + LayerOffset(index)); }
  BloomLayer last() const { return layer(head_.layers - 1); }
  // How many more items the last layer takes.
  uint64_t room() const { return last().items < last().capacity ? last().capacity - last().items : 0; }
  // The layers' bits form one bitmap.
  uint64_t bitmap_bytes() const {
    uint64_t sum = 0;
    for (size_t i = 0; i < head_.layers; ++i) sum += layer(i).bytes;
    return sum;
  }
  // The bytes from this offset in the bitmap to the end of its layer; 0 beyond the last.
  uint64_t RestOfLayer(uint64_t offset) const;

  // The error rate of a layer, or of the next one.
  double ErrorOf(size_t index) const;
  // The layer that follows a full one in Redis or Valkey. Nothing if it would exceed a limit.
  std::optional<BloomLayer> NextVendorLayer() const;
  // The same, but enlarged if a strict filter needs that.
  std::optional<BloomLayer> NextLayer() const;
  // The header with one more layer. It may be invalid.
  std::string With(const BloomLayer& next) const;

 private:
  bool IsStrict() const;

  const char* at_;
  BloomHead head_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_BLOOM_HEADER_H_

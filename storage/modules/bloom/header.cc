#include "storage/modules/bloom/header.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>

#include "storage/modules/bloom/error_rate.h"
#include "storage/modules/bloom/paged_bits.h"

namespace skein::storage {
namespace {

constexpr uint32_t kMaxHashes = 2048;  // the smallest error rate needs 1075
constexpr uint64_t kMaxLayerCapacity = uint64_t{1} << 48;

// The first layer of a strict filter leaves part of its error rate unused. Layer i gets kSpareShare / i of that rate in
// addition to its own, so large layers keep the vendor's size, and small ones need not follow a rate that keeps
// halving.
constexpr double kFirstLayerShare = 0.8;
constexpr double kSpareShare = (1 - kFirstLayerShare) / 8;  // the sum of 1 / i over all layers is below 8

bool IsRate(double rate) { return rate > 0 && rate < 1; }

bool IsValidLayer(const BloomLayer& layer) {
  return layer.bytes <= PagedBits::kMaxBytes && layer.exponent < 64 && layer.bits != 0 &&
         layer.modulus() <= layer.bytes * 8 && layer.hashes != 0 && layer.hashes <= kMaxHashes && layer.capacity != 0 &&
         layer.capacity <= kMaxLayerCapacity;
}

// Whether Valkey's file format can express the header.
bool IsValidForValkey(const BloomHeader& header) {
  uint64_t items = 0;
  for (size_t i = 0; i < header.head().layers; ++i) {
    const BloomLayer layer = header.layer(i);
    if (layer.bits != layer.bytes * 8 || layer.exponent != 0) return false;
    if (i + 1 < header.head().layers && layer.items != layer.capacity) return false;
    items += layer.items;
  }
  return items == header.head().items && (header.head().flags & ~BloomHead::kRandomSeed) == BloomHead::kValkey &&
         IsRate(header.valkey_fields().error) && IsRate(header.valkey_fields().tightening);
}

// Rounds exactly as the vendor does, because a primary and its replica each size their own layers.
std::optional<BloomLayer> SizeLayer(uint64_t capacity, double error, uint32_t flags) {
  using std::numbers::ln2;
  if (!IsRate(error) || capacity == 0 || capacity > kMaxLayerCapacity) return std::nullopt;
  const auto items = static_cast<double>(capacity);
  BloomLayer layer{};
  layer.capacity = capacity;
  if ((flags & BloomHead::kValkey) != 0) {
    layer.bytes = static_cast<uint64_t>(std::ceil(items * std::log(error) / (-8 * (ln2 * ln2))));
    layer.bits = layer.bytes * 8;
    layer.hashes = static_cast<uint32_t>(std::max(1.0, std::round(static_cast<double>(layer.bits) / items * ln2)));
    return layer;
  }
  constexpr double kLn2Squared = 0.480453013918201, kLn2 = 0.693147180559945;
  layer.error = error;
  layer.bits_per_item = -std::log(error) / kLn2Squared;
  layer.hashes = static_cast<uint32_t>(std::ceil(kLn2 * layer.bits_per_item));
  const double wanted = items * layer.bits_per_item;
  uint64_t bits = std::max<uint64_t>(1, static_cast<uint64_t>(wanted));
  if ((flags & BloomHead::kUnrounded) == 0) {
    layer.exponent = static_cast<uint8_t>(std::bit_width(bits));
    bits = uint64_t{1} << layer.exponent;
    layer.capacity += static_cast<uint64_t>(std::floor(static_cast<double>(bits) - wanted) / layer.bits_per_item);
  }
  layer.bits = (bits + 63) / 64 * 64;
  layer.bytes = layer.bits / 8;
  return layer;
}

}  // namespace

bool BloomHeader::IsValid(std::string_view bytes) {
  if (bytes.size() < sizeof(BloomHead)) return false;
  const BloomHeader header(bytes);
  const uint32_t layers = header.head().layers;
  if (layers == 0 || layers > kMaxLayers || header.bytes().size() != bytes.size()) return false;
  for (size_t i = 0; i < layers; ++i) {
    if (!IsValidLayer(header.layer(i))) return false;
  }
  if (header.bitmap_bytes() > PagedBits::kMaxBytes) return false;
  return header.valkey() ? IsValidForValkey(header) : header.head().flags < 2 * BloomHead::kNonScaling;
}

std::optional<std::string> BloomHeader::New(const BloomOptions& options) {
  BloomHead head{.items = 0, .layers = 1, .flags = 0, .expansion = options.expansion};
  if (options.seed) {
    head.flags = BloomHead::kValkey | BloomHead::kRandomSeed;
    if (!options.scaling) head.expansion = 0;
  } else {
    head.flags = BloomHead::kUnrounded | BloomHead::kHash64 | (options.scaling ? 0 : BloomHead::kNonScaling);
  }
  const std::optional<BloomLayer> first = SizeLayer(options.capacity, options.error, head.flags);
  if (!first) return std::nullopt;
  std::string header(RawBytes(head));
  header += RawBytes(options.strict ? EnlargedLayer(*first, options.error * kFirstLayerShare) : *first);
  if (options.seed) header += RawBytes(BloomValkeyFields{options.error, options.tightening, *options.seed});
  if (!IsValid(header)) return std::nullopt;
  return header;
}

uint64_t BloomHeader::RestOfLayer(uint64_t offset) const {
  uint64_t end = 0;
  for (size_t i = 0; i < head_.layers; ++i) {
    end += layer(i).bytes;
    if (offset < end) return end - offset;
  }
  return 0;
}

double BloomHeader::ErrorOf(size_t index) const {
  if (valkey()) return valkey_fields().error * std::pow(valkey_fields().tightening, index);
  return index < head_.layers ? layer(index).error : last().error / 2;
}

std::optional<BloomLayer> BloomHeader::NextVendorLayer() const {
  uint64_t capacity = 0;
  if (__builtin_mul_overflow(last().capacity, head_.expansion, &capacity)) return std::nullopt;
  const std::optional<BloomLayer> next = SizeLayer(capacity, ErrorOf(head_.layers), head_.flags);
  return next && IsValid(With(*next)) ? next : std::nullopt;
}

// The vendors' formats have no flag for this, but only a strict filter starts with an enlarged layer.
bool BloomHeader::IsStrict() const {
  const std::optional<BloomLayer> usual = SizeLayer(layer(0).capacity, ErrorOf(0), head_.flags);
  return usual && usual->exponent == 0 && layer(0).bytes > usual->bytes;
}

std::optional<BloomLayer> BloomHeader::NextLayer() const {
  std::optional<BloomLayer> next = NextVendorLayer();
  const double rate = ErrorOf(head_.layers) + ErrorOf(0) * kSpareShare / head_.layers;
  if (!next || !IsStrict() || MeetsErrorRate(*next, rate)) return next;
  next = EnlargedLayer(*next, rate);
  return IsValid(With(*next)) ? next : std::nullopt;
}

std::string BloomHeader::With(const BloomLayer& next) const {
  BloomHead head = head_;
  ++head.layers;
  std::string header(bytes());
  std::memcpy(header.data(), &head, sizeof(head));
  return header.insert(LayerOffset(head_.layers), RawBytes(next));
}

}  // namespace skein::storage

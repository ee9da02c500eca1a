#include "storage/modules/bloom/file_formats.h"

#include <cstdint>
#include <utility>

namespace skein::storage {
namespace {

constexpr std::string_view kInvalidFilter = "a Bloom filter is malformed or too large";
constexpr std::string_view kOversizedFilter = "a Bloom filter of more than 16 GiB or 1080 layers";

// Precedes each of Valkey's bitmaps, in the same string.
struct [[gnu::packed]] ValkeyBlobHead {
  uint8_t version;
  uint64_t bytes;
  uint32_t hashes;
  BloomSeed seed;
};

// Collects a bitmap as its bytes arrive, so that no declared size is trusted.
class BitmapLoader {
 public:
  BitmapLoader() = default;
  BitmapLoader(const BitmapLoader&) = delete;
  BitmapLoader& operator=(const BitmapLoader&) = delete;
  ~BitmapLoader() {
    for (bool more = true; more;) more = large_.DropSome();
  }

  // Reads a string. Its first `prefix_size` bytes go to `prefix`, and `*bytes` is the size of the rest.
  bool Read(ModuleReader& in, uint64_t* bytes, size_t prefix_size = 0, std::string* prefix = nullptr) {
    const uint64_t before = size_;
    const bool read = in.StringInParts([&](std::string_view part) {
      if (prefix != nullptr) part = Fill(prefix, prefix_size, part);
      size_ += part.size();
      part = Fill(&small_, BloomFilter::kMaxInlineBytes, part);
      if (size_ <= PagedBits::kMaxBytes) large_.Write(size_ - part.size(), part, size_);
    });
    *bytes = size_ - before;
    return read;
  }

  bool Finish(ModuleReader& in, std::string_view header, ModuleValue& value) {
    if (size_ > PagedBits::kMaxBytes) return in.Unsupported(kOversizedFilter);
    if (!BloomHeader::IsValid(header)) return in.Damaged(kInvalidFilter);
    BloomFilter::Create(value, header, small_, std::exchange(large_, {}));
    return true;
  }

 private:
  // Returns what does not fit.
  static std::string_view Fill(std::string* text, size_t limit, std::string_view part) {
    const std::string_view taken = part.substr(0, limit - text->size());
    text->append(taken);
    return part.substr(taken.size());
  }

  std::string small_;  // the start of the bitmap
  PagedBits large_;    // the rest
  uint64_t size_ = 0;
};

class ValkeyHeaderBuilder {
 public:
  ValkeyHeaderBuilder(uint32_t expansion, double error, double tightening, bool random_seed)
      : head_{0, 0, BloomHead::kValkey | (random_seed ? BloomHead::kRandomSeed : 0), expansion},
        fields_{error, tightening, {}} {}

  bool AddLayer(std::string_view blob_head, uint64_t bytes, uint64_t capacity, uint64_t items) {
    if (blob_head.size() != sizeof(ValkeyBlobHead) || head_.layers == BloomHeader::kMaxLayers) return false;
    const auto blob = LoadUnaligned<ValkeyBlobHead>(blob_head.data());
    if (head_.layers++ == 0) fields_.seed = blob.seed;
    head_.items += items;
    layers_ += RawBytes(BloomLayer{bytes, bytes * 8, items, 0, 0, blob.hashes, capacity, 0});
    return blob.version == 1 && blob.bytes == bytes && blob.seed == fields_.seed;
  }

  std::string Build() const { return std::string(RawBytes(head_)).append(layers_).append(RawBytes(fields_)); }

 private:
  BloomHead head_;
  BloomValkeyFields fields_;
  std::string layers_;
};

template <typename T>
bool ReadNarrow(ModuleReader& in, T* number) {
  uint64_t wide = 0;
  if (!in.Unsigned(&wide)) return false;
  *number = static_cast<T>(wide);
  return *number == wide || in.Damaged(kInvalidFilter);
}

void SaveBitmap(const BloomFilter& filter, const BloomLayer& layer, uint64_t offset, std::string_view prefix,
                ModuleWriter& out) {
  const bool compressible = layer.items < layer.capacity / 8;  // a fuller layer is close to random
  out.StringInParts(prefix.size() + layer.bytes, compressible, [&](ModuleWriter::PartSink part) {
    part(prefix);
    filter.Read(offset, layer.bytes, part);
  });
}

void SaveRedisFilter(const BloomFilter& filter, ModuleWriter& out) {
  const BloomHead& head = filter.head();
  out.Unsigned(head.items);
  out.Unsigned(head.layers);
  out.Unsigned(head.flags);
  out.Unsigned(head.expansion);
  for (uint64_t i = 0, offset = 0; i < head.layers; ++i) {
    const BloomLayer layer = filter.layer(i);
    out.Unsigned(layer.capacity);
    out.Double(layer.error);
    out.Unsigned(layer.hashes);
    out.Double(layer.bits_per_item);
    out.Unsigned(layer.bits);
    out.Unsigned(layer.exponent);
    SaveBitmap(filter, layer, offset, "", out);
    out.Unsigned(layer.items);
    offset += layer.bytes;
  }
}

void SaveValkeyFilter(const BloomFilter& filter, ModuleWriter& out) {
  const BloomHead& head = filter.head();
  const BloomValkeyFields fields = filter.valkey_fields();
  out.Unsigned(head.layers);
  out.Unsigned(head.expansion);
  out.Double(fields.error);
  out.Double(fields.tightening);
  out.Unsigned((head.flags & BloomHead::kRandomSeed) != 0 ? 1 : 0);
  for (uint64_t i = 0, offset = 0; i < head.layers; ++i) {
    const BloomLayer layer = filter.layer(i);
    out.Unsigned(layer.capacity);
    if (i + 1 == head.layers) out.Unsigned(layer.items);
    SaveBitmap(filter, layer, offset, RawBytes(ValkeyBlobHead{1, layer.bytes, layer.hashes, fields.seed}), out);
    offset += layer.bytes;
  }
}

}  // namespace

bool LoadRedisFilter(ModuleReader& in, ModuleValue& value) {
  uint64_t items = 0;
  uint16_t layers = 0;
  uint8_t flags = 0;
  uint32_t expansion = 0;
  if (!in.Unsigned(&items) || !ReadNarrow(in, &layers) || !ReadNarrow(in, &flags) || !ReadNarrow(in, &expansion))
    return false;
  if (layers > BloomHeader::kMaxLayers) return in.Unsupported(kOversizedFilter);
  std::string header(RawBytes(BloomHead{items, layers, flags, expansion}));
  BitmapLoader bitmap;
  for (; layers > 0; --layers) {
    uint64_t capacity = 0, bits = 0, bytes = 0;
    double error = 0, bits_per_item = 0;
    uint32_t hashes = 0;
    uint8_t exponent = 0;
    if (!in.Unsigned(&capacity) || !in.Double(&error) || !ReadNarrow(in, &hashes) || !in.Double(&bits_per_item) ||
        !in.Unsigned(&bits) || !ReadNarrow(in, &exponent) || !bitmap.Read(in, &bytes) || !in.Unsigned(&items)) {
      return false;
    }
    header += RawBytes(BloomLayer{bytes, bits, items, error, bits_per_item, hashes, capacity, exponent});
  }
  return bitmap.Finish(in, header, value);
}

bool LoadValkeyFilter(ModuleReader& in, ModuleValue& value) {
  uint64_t layers = 0, random_seed = 0;
  uint32_t expansion = 0;
  double error = 0, tightening = 0;
  if (!in.Unsigned(&layers) || !ReadNarrow(in, &expansion) || !in.Double(&error) || !in.Double(&tightening) ||
      !in.Unsigned(&random_seed)) {
    return false;
  }
  if (layers > BloomHeader::kMaxLayers) return in.Unsupported(kOversizedFilter);
  ValkeyHeaderBuilder header(expansion, error, tightening, random_seed == 1);
  BitmapLoader bitmap;
  for (; layers > 0; --layers) {
    std::string blob_head;
    uint64_t bytes = 0, capacity = 0;
    const auto read_blob = [&] { return bitmap.Read(in, &bytes, sizeof(ValkeyBlobHead), &blob_head); };
    const bool blob_first = in.NextIsString();  // as in early versions of the module
    if ((blob_first && !read_blob()) || !in.Unsigned(&capacity)) return false;
    uint64_t items = capacity;
    if ((layers == 1 && !in.Unsigned(&items)) || (!blob_first && !read_blob())) return false;
    if (!header.AddLayer(blob_head, bytes, capacity, items)) return in.Damaged(kInvalidFilter);
  }
  return bitmap.Finish(in, header.Build(), value);
}

void SaveBloomFilter(const BloomFilter& filter, ModuleWriter& out) {
  filter.valkey() ? SaveValkeyFilter(filter, out) : SaveRedisFilter(filter, out);
}

std::optional<ValkeyFilterDump> ValkeyFilterDump::Parse(std::string_view dump) {
  struct [[gnu::packed]] Start {
    uint8_t version;
    uint32_t expansion;
    double error, tightening;
    uint8_t random_seed;
    uint64_t layers;
  } start{};
  const auto take = [&dump]<typename T>(T* field) {
    if (dump.size() < sizeof(T)) return false;
    *field = LoadUnaligned<T>(dump.data());
    dump.remove_prefix(sizeof(T));
    return true;
  };
  if (!take(&start) || start.version != 1) return std::nullopt;
  ValkeyHeaderBuilder header(start.expansion, start.error, start.tightening, start.random_seed == 1);
  ValkeyFilterDump parsed;
  for (uint64_t i = 0; i < start.layers; ++i) {
    uint64_t size = 0, items = 0, capacity = 0;
    if (!take(&size) || size < sizeof(ValkeyBlobHead) || size > dump.size()) return std::nullopt;
    const std::string_view blob_head = dump.substr(0, sizeof(ValkeyBlobHead));
    const std::string_view bitmap = dump.substr(blob_head.size(), size - blob_head.size());
    dump.remove_prefix(size);
    if (!take(&items) || !take(&capacity) || !header.AddLayer(blob_head, bitmap.size(), capacity, items))
      return std::nullopt;
    parsed.bitmaps.push_back(bitmap);
  }
  parsed.header = header.Build();
  if (!dump.empty() || !BloomHeader::IsValid(parsed.header)) return std::nullopt;
  return parsed;
}

}  // namespace skein::storage

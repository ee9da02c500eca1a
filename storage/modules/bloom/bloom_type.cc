// Bloom filters as a module type, with their effects.
#include <algorithm>
#include <array>
#include <charconv>
#include <string>

#include "storage/modules/bloom/file_formats.h"
#include "storage/modules/bloom/filter.h"
#include "storage/modules/module_type.h"
#include "storage/modules/registry.h"

namespace skein::storage {
namespace {

constexpr ModuleFormat kRedisFilter = {"MBbloom--", 4}, kValkeyFilter = {"bloomfltr", 1};
constexpr ModuleFormat kBloomFormats[] = {kRedisFilter, kValkeyFilter};

// 1 for the header, and otherwise 1 more than the offset at which the chunk ends. 0 if malformed.
uint64_t ChunkCursor(std::string_view word) {
  uint64_t cursor = 0;
  const char* const end = word.data() + word.size();
  return std::from_chars(word.data(), end, cursor).ptr == end ? cursor : 0;
}

const char* CheckBloomChunk(ModuleWords words) {
  const uint64_t cursor = ChunkCursor(words[0]);
  return (cursor == 1 ? BloomHeader::IsValid(words[1]) : cursor > words[1].size()) ? nullptr : "malformed chunk";
}

void ApplyBloomChunk(ModuleValue& value, ModuleWords words) {
  const uint64_t end = ChunkCursor(words[0]) - 1;
  if (value.bytes().empty()) {
    if (end == 0) BloomFilter::Create(value, words[1]);
  } else if (end != 0 && end <= BloomHeader(value.view()).bitmap_bytes()) {
    BloomFilter::Write(value.bytes(), end - words[1].size(), words[1]);
  }
}

const char* CheckBloomGrow(ModuleWords words) {
  return words[0].size() == sizeof(BloomLayer) ? nullptr : "malformed layer";
}

void ApplyBloomGrow(ModuleValue& value, ModuleWords words) {
  if (!value.bytes().empty()) BloomFilter::Grow(value, LoadUnaligned<BloomLayer>(words[0].data()));
}

void ApplyBloomAdd(ModuleValue& value, ModuleWords items) {
  if (value.bytes().empty()) return;
  for (const std::string_view item : items) BloomFilter::Add(value.bytes(), item);
}

// By BloomEffect. Layers are logged with their sizes, so that replay does not depend on floating-point functions.
constexpr ModuleEffect kBloomEffects[] = {
    {"BF.MADD", "silent", 1, ModuleEffect::kAny, nullptr, ApplyBloomAdd},
    {"BF.GROW", "silent", 1, 1, CheckBloomGrow, ApplyBloomGrow},
    {"BF.LOADCHUNK", "silent", 2, 2, CheckBloomChunk, ApplyBloomChunk},
};

class Bloom final : public ModuleType {
 public:
  size_t OutsideBytes(std::string_view value) const override { return BloomFilter(value).outside_bytes(); }
  void Share(std::string_view value) const override { BloomFilter(value).pages().Share(); }
  // The handle changes only in the last step.
  bool DropSome(std::span<char> value) const override { return BloomFilter::Of(value).pages().DropSome(); }

  uint64_t Relocate(std::span<char> value, uint64_t cursor, Relocator* relocator) const override {
    const BloomFilter filter = BloomFilter::Of(value);
    if (!filter.paged()) return 0;
    PagedBits pages = filter.pages();
    cursor = pages.Relocate(cursor, relocator);
    BloomFilter::SetPages(value, pages);
    return cursor;
  }

  std::span<const ModuleFormat> formats() const override { return kBloomFormats; }
  ModuleFormat FormatOf(std::string_view value) const override {
    return BloomHeader(value).valkey() ? kValkeyFilter : kRedisFilter;
  }
  bool Load(const ModuleFormat& format, ModuleReader& in, ModuleValue& value) const override {
    return format.name == kValkeyFilter.name ? LoadValkeyFilter(in, value) : LoadRedisFilter(in, value);
  }
  void Save(std::string_view value, ModuleWriter& out) const override { SaveBloomFilter(BloomFilter(value), out); }

  std::span<const ModuleEffect> effects() const override { return kBloomEffects; }

  void Rebuild(std::string_view value, EffectSink emit) const override {
    const BloomFilter filter(value);
    uint64_t cursor = 1;
    const auto emit_chunk = [&](std::string_view chunk) {
      emit(kBloomLoadChunk, std::array<std::string_view, 2>{std::to_string(cursor), chunk});
    };
    emit_chunk(filter.bytes());
    for (size_t i = 0; i < filter.head().layers; ++i) {
      filter.Read(cursor - 1, filter.layer(i).bytes, [&](std::string_view part) {
        cursor += part.size();
        if (part.find_first_not_of('\0') != std::string_view::npos) emit_chunk(part);
      });
    }
  }

  bool ToCommands(size_t effect, ModuleWords words, std::string_view before, bool valkey,
                  CommandSink emit) const override {
    if (effect == kBloomGrow) {
      // The replica adds a layer with the next item. With another size, it could miss items that Skein contains.
      const auto theirs = before.empty() ? std::nullopt : BloomHeader(before).NextVendorLayer();
      return theirs && RawBytes(*theirs) == words[0];
    }
    if (effect == kBloomLoadChunk) {
      const std::string_view header = ChunkCursor(words[0]) == 1 ? words[1] : before;
      if (valkey || header.empty() || BloomHeader(header).valkey()) return false;
    }
    emit(kBloomEffects[effect].name, words);
    return true;
  }

  std::optional<std::string_view> Incompatibility(const ModuleFormat& format, bool valkey) const override {
    if (valkey == (format.name == kValkeyFilter.name)) return std::nullopt;
    return valkey ? "a Bloom filter with Redis's hashing needs Redis"
                  : "a Bloom filter with Valkey's hashing needs Valkey";
  }
};

}  // namespace

const ModuleType& BloomType() {
  static constexpr Bloom kType;
  return kType;
}

}  // namespace skein::storage

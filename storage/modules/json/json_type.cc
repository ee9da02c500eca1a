// The entry of JSON documents in the registry of module types.
#include <string>

#include "storage/modules/json/cbor.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/effects.h"
#include "storage/modules/json/parse.h"
#include "storage/modules/module_type.h"
#include "storage/modules/registry.h"

namespace skein::storage {
namespace {

constexpr ModuleFormat kJsonText{"ReJSON-RL", 3}, kJsonCbor{"ReJSON-RL", 4};
constexpr ModuleFormat kJsonFormats[] = {kJsonText, kJsonCbor};

bool RejectJson(ModuleReader& in, std::string_view error) {
  const std::string_view document = json::UnsupportedDocument(error);
  return document.empty() ? in.Damaged(error) : in.Unsupported(document);
}

class JsonModuleType final : public ModuleType {
 public:
  size_t OutsideBytes(std::string_view value) const override { return json::TreeOf(value).memory; }
  void Share(std::string_view value) const override { json::Share(json::TreeOf(value)); }
  bool DropSome(std::span<char> value) const override {
    size_t nodes = 256;
    return json::DropSome(json::TreeOf({value.data(), value.size()}), &nodes);
  }
  uint64_t Relocate(std::span<char> value, uint64_t cursor, Relocator* relocator) const override {
    json::Link head = json::TreeOf({value.data(), value.size()});
    if (head.node == nullptr) return 0;
    cursor = json::Relocate(&head, cursor, relocator);
    json::StoreTree(head, value.data());
    return cursor;
  }

  std::span<const ModuleFormat> formats() const override { return kJsonFormats; }
  ModuleFormat FormatOf(std::string_view /*value*/) const override { return kJsonText; }

  bool Load(const ModuleFormat& format, ModuleReader& in, ModuleValue& value) const override {
    std::string_view text;
    if (!in.String(&text)) return false;
    std::string decoded, buffer;
    if (format.version == kJsonCbor.version) {
      if (const std::string_view error = json::CborToJson(text, &decoded); !error.empty()) return RejectJson(in, error);
      text = decoded;
    }
    const json::Parsed parsed = json::Parse(text, &buffer, json::kStoredText);
    if (parsed.text.empty()) return RejectJson(in, parsed.error);
    json::SetDocument(value, parsed.text);
    return true;
  }

  void Save(std::string_view value, ModuleWriter& out) const override {
    const json::Value root = json::RootOf(value);
    if (!root.is_large()) return out.String(root.text());
    out.StringInParts(root.text_size(), /*compressible=*/true,
                      [&root](ModuleWriter::PartSink part) { root.Write(part); });
  }

  std::span<const ModuleEffect> effects() const override { return json::Effects(); }
  void Rebuild(std::string_view value, EffectSink emit) const override {
    json::RebuildByEffects(json::RootOf(value), emit);
  }
  bool ToCommands(size_t effect, ModuleWords words, std::string_view before, bool valkey,
                  CommandSink emit) const override {
    return json::EffectToCommands(effect, words, before, valkey, emit);
  }
};

}  // namespace

const ModuleType& JsonType() {
  static constexpr JsonModuleType kType;
  return kType;
}

}  // namespace skein::storage

#include "storage/rdb/module_value.h"

#include <optional>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "storage/keyspace/module_entry.h"
#include "storage/rdb/format.h"
#include "storage/rdb/skip.h"

namespace skein::storage {
namespace {

class RdbModuleReader final : public ModuleReader {
 public:
  explicit RdbModuleReader(RdbReader* reader) : reader_(reader) {}

  bool NextIsString() override { return Peek() && next_ == static_cast<uint64_t>(ModuleField::kString); }
  bool Unsigned(uint64_t* number) override { return Expect(ModuleField::kUnsigned) && reader_->Length(number); }
  bool Double(double* number) override { return Expect(ModuleField::kDouble) && reader_->Little(number); }
  bool String(std::string_view* text) override {
    return Expect(ModuleField::kString) && reader_->String(&scratch_.text, text);
  }
  bool StringInParts(absl::FunctionRef<void(std::string_view)> part) override {
    std::string_view decoded;
    if (!Expect(ModuleField::kString) || !reader_->String(&scratch_.text, &decoded, /*most=*/0, part)) return false;
    if (!decoded.empty()) part(decoded);
    return true;
  }
  bool Damaged(std::string_view why) override { return reader_->status().ok() && reader_->Damaged(why); }
  bool Unsupported(std::string_view what) override {
    DCHECK(!peeked_);
    return reader_->status().ok() && SkipModuleData(reader_) && reader_->PassedOver(what);
  }

  bool Expect(ModuleField field) {
    if (!Peek()) return false;
    peeked_ = false;
    return next_ == static_cast<uint64_t>(field) || Damaged("a module value has an unexpected field");
  }

 private:
  bool Peek() { return reader_->status().ok() && (std::exchange(peeked_, true) || reader_->Length(&next_)); }

  RdbReader* const reader_;
  RdbScratch scratch_;
  uint64_t next_ = 0;  // the tag, if peeked_
  bool peeked_ = false;
};

class RdbModuleWriter final : public ModuleWriter {
 public:
  RdbModuleWriter(RdbWriter* writer, CompressionLuck* luck, absl::FunctionRef<void()> pause)
      : writer_(writer), luck_(luck), pause_(pause) {}

  void Unsigned(uint64_t number) override { Tag(ModuleField::kUnsigned).Length(number); }
  void Double(double number) override { Tag(ModuleField::kDouble).Little(number); }
  void String(std::string_view text) override {
    Tag(ModuleField::kString).String(text, luck_);
    pause_();
  }
  void StringInParts(uint64_t size, bool compressible, Parts parts) override {
    Tag(ModuleField::kString).String(size, parts, compressible ? luck_ : nullptr);
    pause_();
  }

  RdbWriter& Tag(ModuleField field) {
    writer_->Byte(static_cast<uint8_t>(field));
    return *writer_;
  }

 private:
  RdbWriter* const writer_;
  CompressionLuck* const luck_;
  const absl::FunctionRef<void()> pause_;
};

std::optional<std::pair<ModuleId, ModuleFormat>> FindModuleFormat(std::string_view name,
                                                                  std::optional<uint32_t> version) {
  for (const Module& module : kModuleRegistry) {
    for (const ModuleFormat& format : module.type().formats()) {
      if (format.name == name && (!version || format.version == *version)) return std::pair(module.id, format);
    }
  }
  return std::nullopt;
}

}  // namespace

bool IsModuleTypeName(std::string_view name) { return FindModuleFormat(name, std::nullopt).has_value(); }

bool CanReadModuleValue(uint64_t id) {
  return FindModuleFormat(rdb::ModuleName(id), rdb::ModuleVersion(id)).has_value();
}

EntryPtr ReadModuleValue(uint64_t id, RdbReader* reader) {
  const auto found = FindModuleFormat(rdb::ModuleName(id), rdb::ModuleVersion(id));
  if (!found) {
    reader->CannotHold("a module value");
    return nullptr;
  }
  RdbModuleReader fields(reader);
  ModuleEntry value(found->first);
  if (ModuleOf(found->first).type().Load(found->second, fields, value) && fields.Expect(ModuleField::kEnd)) {
    return EntryPtr(value.Release());
  }
  fields.Damaged("a module value is malformed");
  return nullptr;
}

void WriteModuleValue(const Entry& entry, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  const ModuleFormat format = ModuleEntry::FormatOf(entry);
  writer->Length(rdb::EncodeModuleId(format.name, format.version));
  RdbModuleWriter fields(writer, luck, pause);
  ModuleEntry::TypeOf(entry).Save(ModuleEntry::BytesOf(entry), fields);
  fields.Tag(ModuleField::kEnd);
}

}  // namespace skein::storage
